import type { Readable } from "node:stream";
import { ignoreFailure } from "../../support/errors/failure.ts";
import type { Descriptor } from "./descriptor.ts";
import { assertStatus, headerText } from "./registry-response.ts";
import type { RegistryHttp } from "./registry-http.ts";
import type { RetryOptions } from "./registry-retry.ts";

export interface BlobUpload extends RetryOptions {
  readonly repository: string;
  readonly blob: Descriptor;
  /** Opens the blob's content. It is called again for each attempt. */
  readonly content: () => Readable;
  /** A repository of the same registry that may have the blob, which then needs no upload. */
  readonly mountFrom?: string | undefined;
}

export type UploadOutcome = "uploaded" | "mounted";

/**
 * Uploads one blob, whose digest the registry verifies: a POST opens the upload, and one PUT sends all of it. That is what
 * every registry takes: GHCR refuses chunks over 4 MiB, Google's Artifact Registry all of them.
 * @throws CastleError image/registry-*, image/digest-mismatch
 */
export async function uploadBlob(http: RegistryHttp, upload: BlobUpload): Promise<UploadOutcome> {
  const { repository, blob, content } = upload;
  const opened = await openUpload(http, upload);
  if (opened === "mounted") return opened;
  const response = await http.send({
    method: "PUT",
    // The registry's own query must stay unchanged.
    path: `${opened}${opened.includes("?") ? "&" : "?"}digest=${encodeURIComponent(blob.digest)}`,
    scope: pushScope(repository),
    headers: { "content-type": "application/octet-stream", "content-length": String(blob.size) },
    ...(blob.size === 0 ? {} : { body: content }),
  });
  await assertStatus(response, [200, 201, 202, 204], { host: http.host, what: nameOf(upload) });
  await response.body.dump();
  return "uploaded";
}

/** @returns the address that the bytes go to */
async function openUpload(http: RegistryHttp, upload: BlobUpload): Promise<string> {
  const { repository, blob, mountFrom } = upload;
  const path = `/v2/${repository}/blobs/uploads/`;
  const post = async (query: string, scope: string) => {
    const response = await http.send({ method: "POST", path: `${path}${query}`, scope });
    await assertStatus(response, [201, 202], { host: http.host, what: nameOf(upload) });
    await response.body.dump();
    const location = headerText(response.headers["location"]);
    // 201 means that the blob was mounted, but some registries also return it for a new upload.
    return response.statusCode === 201 && !location.includes("uploads/")
      ? "mounted"
      : http.locate(location, path);
  };
  if (mountFrom !== undefined) {
    const query = new URLSearchParams({ mount: blob.digest, from: mountFrom }).toString();
    const scope = `${pushScope(repository)} repository:${mountFrom}:pull`;
    // Credentials that may not read there may still push here.
    const opened = await post(`?${query}`, scope).catch(ignoreFailure);
    if (opened !== undefined) return opened;
  }
  return post("", pushScope(repository));
}

function pushScope(repository: string): string {
  return `repository:${repository}:pull,push`;
}

function nameOf({ repository, blob }: BlobUpload): string {
  return `${repository}@${blob.digest}`;
}
