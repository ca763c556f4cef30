import { unescape } from "node:querystring";
import { CastleError } from "../../support/errors/castle-error.ts";
import { Secret } from "../../support/secret.ts";
import { type ImageName, registryEndpoint } from "./image-name.ts";
import { RegistryClient } from "./registry-client.ts";
import { findCredentials } from "./registry-credentials.ts";
import type { RegistryAccess } from "./registry-http.ts";

export interface OpenRegistryOptions extends Pick<RegistryAccess, "connectTimeout" | "isPublic"> {
  /** Names proxies, the mirror, and where Docker and similar tools store logins. */
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Hosts of registries that use plain HTTP. */
  readonly insecure?: readonly string[];
  /** Attempts for each call; 5 by default. */
  readonly attempts?: number;
  readonly signal?: AbortSignal | undefined;
}

/** The registry of an image, with the user's own login; the login is read when the registry first asks for one. */
export function openRegistry(
  image: ImageName,
  { insecure = [], ...options }: OpenRegistryOptions,
): RegistryClient {
  return new RegistryClient({
    ...options,
    endpoint: registryEndpoint(image.registry, insecure.includes(image.registry) || undefined),
    login: () => findCredentials({ ...image, ...options }),
  });
}

export interface Upstream {
  readonly registry: RegistryClient;
  readonly repository: string;
}

/**
 * Where to pull a public image from: its own registry, or the repository [PATH/]HOST/REPOSITORY of CASTLE_MIRROR.
 * @throws CastleError command/usage
 */
export function openUpstream(image: ImageName, options: OpenRegistryOptions): Upstream {
  const mirror = options.environment["CASTLE_MIRROR"] ?? "";
  if (mirror === "")
    return { registry: openRegistry(image, { ...options, isPublic: true }), repository: image.repository };
  if (!/^https?:\/\//i.test(mirror) || !URL.canParse(mirror)) {
    // Without the value, which may contain a password.
    throw new CastleError("command/usage", {
      message: "CASTLE_MIRROR is not an HTTP or HTTPS URL",
      hint: "set it to https://HOST[:PORT], or unset it",
    });
  }
  const { origin, host, pathname, username, password } = new URL(mirror);
  const repository = [...pathname.split("/").filter(Boolean), image.registry, image.repository].join("/");
  const credentials = { username: unescape(username), password: new Secret(unescape(password)) };
  const login = async () =>
    username === ""
      ? findCredentials({ ...options, registry: host, repository })
      : { credentials, source: "CASTLE_MIRROR" };
  return {
    registry: new RegistryClient({ ...options, endpoint: origin, login, isPublic: true }),
    repository,
  };
}
