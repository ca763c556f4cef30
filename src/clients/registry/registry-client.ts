import { buffer, text } from "node:stream/consumers";
import { z } from "zod";
import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { loadHttpClient } from "../../support/http.ts";
import { receiveFile, type Transfer } from "../../support/partial-file.ts";
import { type BlobUpload, type UploadOutcome, uploadBlob } from "./blob-upload.ts";
import { type Descriptor, mediaTypes } from "./descriptor.ts";
import {
  type RequestSubject,
  assertStatus,
  headerText,
  limitDocument,
  type RegistryResponse,
} from "./registry-response.ts";
import { type RetryOptions, withRetries } from "./registry-retry.ts";
import { type RegistryAccess, RegistryHttp, type RegistryRequest } from "./registry-http.ts";
import { sha256 } from "../../support/sha256.ts";

/** A manifest or index as the registry holds it: the digest is that of exactly these bytes. */
export interface RegistryManifest {
  readonly descriptor: Descriptor;
  readonly bytes: Uint8Array;
}

const accept = [mediaTypes.manifest, mediaTypes.index, mediaTypes.dockerManifest, mediaTypes.dockerList].join(
  ", ",
);

const tagsShape = z.object({ tags: z.array(z.string()).nullish() });
/** Of a thousand tags each. */
const MAX_TAG_PAGES = 50;

/**
 * The calls of the OCI distribution protocol that pulling and pushing an image needs. Each retries faults that may
 * pass, so that callers need not.
 */
export class RegistryClient {
  readonly #http: RegistryHttp;
  readonly #options: RegistryAccess & RetryOptions;

  constructor(access: RegistryAccess & Pick<RetryOptions, "attempts">) {
    this.#http = new RegistryHttp(access);
    this.#options = access;
  }

  /** The registry's host, for messages. */
  get host(): string {
    return this.#http.host;
  }

  /** A client that asks this registry as a mirror of another, as containerd does. */
  asMirrorOf(upstream: string): RegistryClient {
    return new RegistryClient({ ...this.#options, upstream });
  }

  /** Loads what the first call needs, while the caller waits for something else. */
  async prepare(): Promise<void> {
    await loadHttpClient();
  }

  /**
   * Checks within seconds that the registry answers: one request, without login or retry.
   * @throws CastleError image/registry-unreachable
   */
  ping(): Promise<void> {
    return this.#http.ping();
  }

  /** @throws CastleError image/not-found, image/digest-mismatch, image/registry-* */
  manifest(repository: string, reference: string): Promise<RegistryManifest> {
    const request = manifestRequest("GET", repository, reference);
    return this.#request(request, { codes: [200], what: `${repository}:${reference}` }, async (response) => {
      const bytes = await buffer(limitDocument(this.#http.content(response)));
      const digest = `sha256:${sha256(bytes)}`;
      if (reference.startsWith("sha256:") && reference !== digest) {
        throw new CastleError("image/digest-mismatch", {
          message: `${this.host} sent ${digest} for ${repository}@${reference}`,
        });
      }
      const mediaType = headerText(response.headers["content-type"]).split(";")[0] ?? mediaTypes.manifest;
      return { bytes, descriptor: { mediaType, digest, size: bytes.byteLength } };
    });
  }

  /**
   * The digest behind a tag; undefined if there is none. Registries that count pulls count no HEAD.
   * @throws CastleError image/registry-*
   */
  async digest(repository: string, reference: string): Promise<string | undefined> {
    const request = manifestRequest("HEAD", repository, reference);
    const wanted = { codes: [200, 404], what: `${repository}:${reference}` };
    const ask = (scope: string) =>
      this.#request({ ...request, scope }, wanted, async ({ statusCode, headers, body }) => {
        await body.dump();
        return { isThere: statusCode === 200, digest: headerText(headers["docker-content-digest"]) };
      });
    const { isThere, digest } = await ask(request.scope).catch(async (refused: unknown) => {
      // Docker Hub refuses to read a repository that does not exist yet, even with credentials that may create it.
      if (!isRefused(refused) || !(await this.#http.hasLogin())) throw refused;
      return ask(`${request.scope},push`).catch((again: unknown) => {
        throw isRefused(again) ? refused : again;
      });
    });
    if (!isThere) return undefined;
    // Not every registry names it in a header.
    return digest === "" ? (await this.manifest(repository, reference)).descriptor.digest : digest;
  }

  /**
   * Passes a blob's content to a reader, from the start again if the connection breaks. The reader must verify the
   * hash.
   * @throws CastleError image/not-found, image/registry-*, and what the reader throws
   */
  blob<T>(
    repository: string,
    digest: string,
    read: (content: AsyncIterable<Uint8Array>) => Promise<T>,
  ): Promise<T> {
    return withRetries(
      async () => read((await this.#openBlob(repository, digest, 0)).content),
      this.#options,
    );
  }

  /**
   * Downloads a blob to a file unless it is there, verifies it, and resumes what an earlier attempt left.
   * @throws CastleError image/not-found, image/digest-mismatch, image/registry-*
   */
  saveBlob(repository: string, blob: Descriptor, file: string, signal = this.#options.signal): Promise<void> {
    const mismatchError = (found: string) =>
      new CastleError("image/digest-mismatch", {
        message: `${repository}: requested ${blob.digest} but received ${found}`,
      });
    async function* limitSize({ start, content }: Transfer) {
      let size = start;
      for await (const chunk of content) {
        signal?.throwIfAborted();
        size += chunk.byteLength;
        if (size > blob.size) throw mismatchError(`more than its ${blob.size} bytes`);
        yield chunk;
      }
    }
    const request = async (offset: number) => {
      const transfer = await this.#openBlob(repository, blob.digest, offset < blob.size ? offset : 0);
      return { start: transfer.start, content: limitSize(transfer) };
    };
    const wanted = { file, sha256: blob.digest.slice("sha256:".length), request, mismatchError, signal };
    return withRetries(() => receiveFile(wanted), this.#options);
  }

  async #openBlob(repository: string, digest: string, offset: number): Promise<Transfer> {
    const response = await this.#http.send({
      method: "GET",
      path: `/v2/${repository}/blobs/${digest}`,
      scope: `repository:${repository}:pull`,
      headers: offset === 0 ? {} : { range: `bytes=${offset}-` },
    });
    await assertStatus(response, [200, 206], { host: this.host, what: `${repository}@${digest}` });
    return { start: response.statusCode === 206 ? offset : 0, content: this.#http.content(response) };
  }

  hasBlob(repository: string, digest: string): Promise<boolean> {
    const path = `/v2/${repository}/blobs/${digest}`;
    const request = { method: "HEAD", path, scope: `repository:${repository}:pull,push` } as const;
    const wanted = { codes: [200, 404], what: `${repository}@${digest}` };
    return this.#request(request, wanted, async ({ statusCode, body }) => {
      await body.dump();
      return statusCode === 200;
    });
  }

  /** @throws CastleError image/registry-*, image/digest-mismatch */
  pushBlob(upload: BlobUpload): Promise<UploadOutcome> {
    return withRetries(() => uploadBlob(this.#http, upload), upload);
  }

  /**
   * Whether the registry would accept a push: opens an upload and cancels it.
   * @throws CastleError image/registry-refused, naming the credentials that were tried
   */
  async checkWritable(repository: string): Promise<void> {
    const scope = `repository:${repository}:pull,push`;
    const uploads = `/v2/${repository}/blobs/uploads/`;
    const request = { method: "POST", path: uploads, scope } as const;
    const wanted = { codes: [201, 202], what: repository };
    const path = await this.#request(request, wanted, async ({ headers, body }) => {
      await body.dump();
      return this.#http.locate(headerText(headers["location"]), uploads);
    }).catch((error: unknown) => {
      if (!(error instanceof CastleError) || error.code !== "image/not-found") throw error;
      throw new CastleError(error.code, {
        message: `${this.host} has no repository ${repository} and does not create one automatically`,
        hint: `create ${repository} at ${this.host}, then run the command again`,
      });
    });
    // Not every registry can cancel an upload, and not every login may; the upload expires by itself.
    const cancelling = this.#http.send({ method: "DELETE", path, scope, renewals: 0 });
    const cancelled = await cancelling.catch(ignoreFailure);
    await cancelled?.body.dump();
  }

  /** All tags, sorted; none if there is no such repository. */
  async tags(repository: string): Promise<readonly string[]> {
    const found: string[] = [];
    let path: string | undefined = `/v2/${repository}/tags/list?n=1000`;
    for (let page = 0; path !== undefined && page < MAX_TAG_PAGES; page += 1) {
      const request: RegistryRequest = { method: "GET", path, scope: `repository:${repository}:pull` };
      const wanted = { codes: [200, 404], what: `${repository}'s tags` };
      path = await this.#request(request, wanted, async (response) => {
        const body = await text(this.#http.content(response));
        const { statusCode, headers } = response;
        if (statusCode === 404) return undefined;
        found.push(...(tagsShape.parse(JSON.parse(body)).tags ?? []));
        return /<([^>]+)>;\s*rel="?next/.exec(headerText(headers["link"]))?.[1];
      });
    }
    return found.sort();
  }

  /** @returns whether the registry lists what has a `subject` by itself, as the referrers' API says */
  pushManifest(repository: string, reference: string, manifest: RegistryManifest): Promise<boolean> {
    const request = {
      method: "PUT",
      path: `/v2/${repository}/manifests/${reference}`,
      scope: `repository:${repository}:pull,push`,
      headers: { "content-type": manifest.descriptor.mediaType },
      body: () => manifest.bytes,
    } as const;
    const wanted = { codes: [200, 201, 202], what: `${repository}:${reference}`, isManifest: true };
    return this.#request(request, wanted, async ({ headers, body }) => {
      await body.dump();
      return headers["oci-subject"] !== undefined;
    });
  }

  #request<T>(
    request: RegistryRequest,
    { codes, ...subject }: Omit<RequestSubject, "host"> & { readonly codes: readonly number[] },
    read: (response: RegistryResponse) => Promise<T>,
  ): Promise<T> {
    return withRetries(async () => {
      const response = await this.#http.send(request);
      await assertStatus(response, codes, { host: this.host, ...subject });
      return read(response);
    }, this.#options);
  }
}

function isRefused(error: unknown): boolean {
  return error instanceof CastleError && error.code === "image/registry-refused";
}

function manifestRequest(method: "GET" | "HEAD", repository: string, reference: string): RegistryRequest {
  return {
    method,
    path: `/v2/${repository}/manifests/${reference}`,
    scope: `repository:${repository}:pull`,
    headers: { accept },
  };
}
