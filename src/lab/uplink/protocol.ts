import { z } from "zod";
import type { ImageReference } from "../../clients/registry/image-reference.ts";

/*
 * The agent in the LAN has no route out, so it calls the daemon on two unix sockets. The image socket serves pulls over
 * HTTP. On the tunnel socket each side sends one line of JSON: a request without a port asks for a host's ports, and
 * after one with a port all further bytes belong to the connection. The daemon refuses by closing.
 */

export const tunnelRequestShape = z.strictObject({
  host: z.string().regex(/^[a-z0-9_.-]{1,253}$/),
  port: z.int().optional(),
});
export const tunnelResponseShape = z.array(z.int());

export interface Pull extends ImageReference {
  readonly isBlob: boolean;
}

const PULL =
  /^\/v2\/((?:[a-z0-9][\w.-]*\/)+)(?:blobs\/(sha256:[\da-f]{64})|manifests\/(sha256:[\da-f]{64}|\w[\w.-]{0,127}))\?ns=(\w[\w.-]*(?:(?::|%3A)\d{1,5})?)$/;

/** Recognizes containerd's requests to a mirror, which name the image's registry in `ns`. */
export function parsePull(method = "", url = ""): Pull | undefined {
  const [, path, blob, manifest = "", registry = ""] = PULL.exec(url) ?? [];
  if (path === undefined || !["GET", "HEAD"].includes(method)) return undefined;
  return {
    registry: decodeURIComponent(registry).toLowerCase(),
    repository: path.slice(0, -1),
    reference: blob ?? manifest,
    isBlob: blob !== undefined,
  };
}
