import { basename } from "node:path";
import { CastleError } from "../support/errors/castle-error.ts";
import { parseImageName } from "../clients/registry/image-name.ts";
import { openUpstream, type Upstream } from "../clients/registry/open-registry.ts";
import { downloadText } from "../support/download.ts";
import type { OfficialImage, ReleaseFile } from "./upstream.ts";

export interface UpstreamOptions {
  /** Has the proxy variables, CASTLE_MIRROR and GOPROXY. */
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Milliseconds. */
  readonly connectTimeout?: number | undefined;
  readonly signal: AbortSignal;
}

/** Its key in upstream-hashes.json. */
export function nameUpstream(upstream: OfficialImage | ReleaseFile): string {
  return upstream.kind === "file" ? upstream.url : `${upstream.host}/${upstream.repository}:${upstream.tag}`;
}

export function applyMirror({ env }: UpstreamOptions, url: string): string {
  const mirror = env["CASTLE_MIRROR"]?.replace(/\/+$/, "") ?? "";
  return mirror === "" ? url : `${mirror}/${url.slice("https://".length)}`;
}

export function openImageRegistry(
  { host, repository }: OfficialImage,
  { env, connectTimeout, signal }: UpstreamOptions,
  attempts: number,
): Upstream {
  return openUpstream(parseImageName(`${host}/${repository}`), {
    environment: env,
    connectTimeout,
    signal,
    attempts,
  });
}

/** A file's SHA-256 or an image's digest, according to the server that has it. @throws CastleError download/…, image/… */
export async function readPublishedHash(
  upstream: OfficialImage | ReleaseFile,
  options: UpstreamOptions,
): Promise<string> {
  if (upstream.kind === "image") {
    const { registry, repository } = openImageRegistry(upstream, options, 2);
    const digest = await registry.digest(repository, upstream.tag);
    if (digest !== undefined) return digest;
    throw new CastleError("image/not-found", {
      message: `${registry.host} has no ${repository}:${upstream.tag}`,
    });
  }
  const text = await downloadText(applyMirror(options, upstream.checksums), options);
  const name = basename(upstream.url);
  for (const [, sha256 = "", file = name] of text.matchAll(/^([0-9a-f]{64})(?: +\*?(\S+))?$/gm)) {
    if (basename(file) === name) return sha256;
  }
  throw new CastleError("download/not-found", { message: `${upstream.checksums} does not list ${name}` });
}
