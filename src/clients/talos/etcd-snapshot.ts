import { joinChunks } from "../../support/chunks.ts";
import { singleResponse } from "./single-response.ts";
import { calls } from "./calls.ts";
import type { CallSettings, TalosClient } from "./client.ts";

/** The timeout for transferring a whole database. */
const TRANSFER_TIMEOUT_MS = 600_000;
/** Bytes per message; gRPC accepts at most 4 MiB by default. */
const MESSAGE_BYTES = 512 * 1024;
/** Room for what is written between the status and the snapshot. */
const GROWTH_BYTES = 32 * 1024 ** 2;

/**
 * This control plane's etcd database, followed by its SHA-256. The caller must verify the hash, because a truncated
 * stream can look complete.
 * @param databaseBytes from the member's status
 * @throws CastleError talos/…
 */
export async function etcdSnapshot(
  client: TalosClient,
  databaseBytes: number,
  settings: CallSettings = {},
): Promise<Buffer> {
  const given = { deadline: TRANSFER_TIMEOUT_MS, ...settings };
  async function* receive() {
    for await (const { bytes } of client.stream(calls.etcdSnapshot, {}, given)) yield bytes;
  }
  return joinChunks(receive(), databaseBytes + GROWTH_BYTES);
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
