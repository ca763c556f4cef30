import { gunzipSync } from "node:zlib";
import { CastleError } from "../../support/errors/castle-error.ts";
import { Secret } from "../../support/secret.ts";
import { calls } from "./calls.ts";
import type { CallSettings, TalosClient } from "./client.ts";
import { listTarFiles } from "../registry/tar-files.ts";

/**
 * A fresh administrator's kubeconfig, made by a control plane; its server is the cluster's endpoint on the VIP.
 * @throws CastleError talos/unsupported from a worker, talos/malformed, talos/…
 */
export async function downloadKubeconfig(client: TalosClient, settings: CallSettings = {}): Promise<Secret> {
  const chunks: Buffer[] = [];
  for await (const { bytes } of client.stream(calls.kubeconfig, {}, { deadline: 10_000, ...settings })) {
    chunks.push(bytes);
  }
  const content = await firstTarEntry(Buffer.concat(chunks)).catch(() => undefined);
  if (content === undefined) {
    throw new CastleError("talos/malformed", {
      message: `${client.name} sent a kubeconfig that cannot be unpacked`,
    });
  }
  return new Secret(content);
}

/** Talos sends a gzipped tar of one file. */
async function firstTarEntry(archive: Buffer): Promise<string | undefined> {
  const [file] = await listTarFiles(gunzipSync(archive));
  return file === undefined || file.isCutShort ? undefined : file.content.toString() || undefined;
}
