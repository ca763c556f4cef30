import { type IncomingMessage, type ServerResponse, STATUS_CODES } from "node:http";
import { pipeline } from "node:stream/promises";
import { setTimeout as delay } from "node:timers/promises";
import { CastleError } from "../../support/errors/castle-error.ts";
import { ImageStore } from "../../clients/registry/image-store.ts";
import type { RegistryManifest } from "../../clients/registry/registry-client.ts";
import { type Pull, parsePull } from "./protocol.ts";
import type { Registries } from "./registries.ts";
import type { UplinkSettings } from "../../formats/lab-settings.ts";
import type { Upstream } from "../../clients/registry/open-registry.ts";

/** How long a registry has to confirm a cached tag. containerd gives up after 30 s. */
const REFRESH_TIMEOUT_MS = 10_000;

/** Serves the images that the lab's registry lacks: loaded ones first, then those of public registries. */
export class ImageMirror {
  readonly #loaded: ImageStore;
  readonly #cache: ImageStore;
  readonly #registries: Registries;

  constructor({ loaded, cache }: UplinkSettings, registries: Registries) {
    this.#loaded = new ImageStore(loaded);
    this.#cache = new ImageStore(cache);
    this.#registries = registries;
  }

  async respond({ method, url, headers }: IncomingMessage, response: ServerResponse): Promise<void> {
    const pull = parsePull(method, url);
    const { authorization } = headers;
    try {
      if (pull === undefined || (pull.isBlob && method === "HEAD")) response.writeHead(404).end();
      else if (pull.isBlob) await this.#sendBlob(pull, authorization, response);
      else sendManifest(await this.#findManifest(pull, authorization), response);
    } catch (error) {
      if (response.headersSent) response.destroy();
      else sendError(error, response);
    }
  }

  async #sendBlob(pull: Pull, authorization: string | undefined, response: ServerResponse): Promise<void> {
    const digest = pull.reference;
    const loaded = await this.#loaded.readBlob(digest);
    if (loaded !== undefined) return pipeline(loaded, response);
    const { registry, repository } = await this.#registries.open(pull, authorization);
    const cached = await this.#cache.readBlob(digest);
    if (cached !== undefined) return pipeline(cached, response);
    return registry.blob(repository, digest, (content) =>
      pipeline(this.#cache.recordBlob(digest, content), response),
    );
  }

  async #findManifest(pull: Pull, authorization: string | undefined): Promise<RegistryManifest> {
    const loaded = await this.#loaded.readManifest(pull);
    if (loaded !== undefined) return loaded;
    const upstream = await this.#registries.open(pull, authorization);
    // Never cached, so that the registry checks the login on every pull.
    if (authorization !== undefined) return upstream.registry.manifest(upstream.repository, pull.reference);
    const cached = await this.#cache.readManifest(pull);
    if (cached === undefined) return this.#download(pull, upstream);
    if (cached.descriptor.digest === pull.reference) return cached;
    return Promise.race([
      this.#refresh(pull, upstream, cached),
      delay(REFRESH_TIMEOUT_MS, cached, { ref: false }),
    ]);
  }

  async #refresh(pull: Pull, upstream: Upstream, cached: RegistryManifest): Promise<RegistryManifest> {
    try {
      const digest = await upstream.registry.digest(upstream.repository, pull.reference);
      return digest === cached.descriptor.digest ? cached : await this.#download(pull, upstream);
    } catch (error) {
      if (selectStatus(error) < 429) throw error;
      return cached;
    }
  }

  async #download(pull: Pull, { registry, repository }: Upstream): Promise<RegistryManifest> {
    const manifest = await registry.manifest(repository, pull.reference);
    await this.#cache.writeManifest(pull, manifest);
    return manifest;
  }
}

function sendManifest({ descriptor, bytes }: RegistryManifest, response: ServerResponse): void {
  response.writeHead(200, {
    "content-type": descriptor.mediaType,
    "content-length": bytes.byteLength,
    "docker-content-digest": descriptor.digest,
  });
  response.end(bytes);
}

/** The reason goes into the status line, which is all that a pod's events quote of a HEAD request. */
function sendError(error: unknown, response: ServerResponse): void {
  const status = selectStatus(error);
  const reason = (error instanceof Error ? error.message : "").replaceAll(/[^ -~]/g, " ").slice(0, 500);
  // containerd answers this challenge with the pod's imagePullSecrets.
  if (status === 401 && response.req.headers.authorization === undefined) {
    response.setHeader("www-authenticate", 'Basic realm="castle"');
  }
  response.writeHead(status, `${STATUS_CODES[status]} (${reason})`).end();
}

function selectStatus(error: unknown): number {
  if (!(error instanceof CastleError)) return 502;
  const { status } = error.details;
  if (typeof status === "number" && status >= 400) return status;
  if (error.code === "image/not-found") return 404;
  return error.code === "image/registry-refused" ? 401 : 502;
}
