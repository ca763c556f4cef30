import { singleResponse } from "./single-response.ts";
import { calls } from "./calls.ts";
import type { CallSettings, TalosClient } from "./client.ts";

/** The timeout for transferring a whole database. */
const TRANSFER_TIMEOUT_MS = 600_000;
/** Bytes per message; gRPC accepts at most 4 MiB by default. */
const MESSAGE_BYTES = 512 * 1024;

/**
 * This control plane's etcd database, followed by its SHA-256. The caller must verify the hash, because a truncated
 * stream can look complete.
 * @throws CastleError talos/…
 */
export async function etcdSnapshot(client: TalosClient, settings: CallSettings = {}): Promise<Buffer> {
  const parts: Buffer[] = [];
  const given = { deadline: TRANSFER_TIMEOUT_MS, ...settings };
  for await (const { bytes } of client.stream(calls.etcdSnapshot, {}, given)) parts.push(bytes);
  return Buffer.concat(parts);
}

/**
 * Gives a control plane without etcd data a snapshot; `bootstrap` with `recover` then starts etcd from it.
 * @throws CastleError talos/not-ready while the node cannot take it yet: retry; talos/…
 */
export async function etcdRecover(
  client: TalosClient,
  snapshot: Uint8Array,
  settings: CallSettings = {},
): Promise<void> {
  const given = { deadline: TRANSFER_TIMEOUT_MS, ...settings };
  singleResponse(client, "EtcdRecover", await client.upload(calls.etcdRecover, partsOf(snapshot), given));
}

function* partsOf(snapshot: Uint8Array): Generator<{ readonly bytes: Uint8Array }> {
  for (let at = 0; at < snapshot.byteLength; at += MESSAGE_BYTES)
    yield { bytes: snapshot.subarray(at, at + MESSAGE_BYTES) };
}
