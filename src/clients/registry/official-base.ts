import { CastleError } from "../../support/errors/castle-error.ts";
import { parseImageName } from "./image-name.ts";
import { selectPlatform } from "./layout-image.ts";
import { mediaTypes } from "./descriptor.ts";
import { openUpstream } from "./open-registry.ts";
import { type Architecture, assertArchitecture, findBase } from "./base-image.ts";

/** Of the registries that nginx publishes to, only Docker Hub keeps an image after its tag has moved. */
const NAME = "docker.io/nginxinc/nginx-unprivileged";
const TAG = "stable-alpine-slim";

interface PullOptions {
  /** Folder of castle's cache. */
  readonly cache: string;
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly signal: AbortSignal;
}

/**
 * Pulls the current official unprivileged nginx into the cache.
 * @returns its name with the digest, for castle.lock, and the folder of its OCI layout
 * @throws CastleError image/…, build/base
 */
export async function pullOfficialBase(
  { cache, environment, signal }: PullOptions,
  architecture: Architecture,
): Promise<{ readonly base: string; readonly layout: string }> {
  const place = openUpstream(parseImageName(NAME), { environment, signal });
  const { descriptor, bytes } = await place.registry.manifest(place.repository, TAG).catch(explainFailure);
  const isIndex = descriptor.mediaType === mediaTypes.index || descriptor.mediaType === mediaTypes.dockerList;
  const digest = isIndex ? selectPlatform(bytes, architecture) : descriptor.digest;
  if (digest === undefined) {
    throw new CastleError("image/not-found", {
      message: `${NAME}:${TAG} at ${place.registry.host} has no image for linux/${architecture}`,
      hint: "copy all platforms of that image to the mirror, then run the command again",
    });
  }
  const base = `${NAME}@${digest}`;
  const layout = await findBase({
    base,
    own: undefined,
    architecture,
    cache,
    places: [async () => place],
    signal,
  });
  await assertArchitecture(layout, architecture);
  return { base, layout };
}

function explainFailure(cause: unknown): never {
  if (!(cause instanceof CastleError) || !cause.code.startsWith("image/")) throw cause;
  throw new CastleError(cause.code, {
    message: `Cannot pull the base image ${NAME}:${TAG}: ${cause.message}`,
    hint: `check the network, HTTPS_PROXY and your Docker login, or set CASTLE_MIRROR to a registry that has the repository ${NAME}`,
    cause,
  });
}
