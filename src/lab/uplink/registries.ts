import type { Dispatcher } from "undici";
import { CastleError } from "../../support/errors/castle-error.ts";
import { type ImageName, registryEndpoint } from "../../clients/registry/image-name.ts";
import { openUpstream, type Upstream } from "../../clients/registry/open-registry.ts";
import { RegistryClient } from "../../clients/registry/registry-client.ts";
import type { FoundCredentials } from "../../clients/registry/registry-credentials.ts";
import { describeNetworkError, type Environment, loadHttpClient } from "../../support/http.ts";
import { Secret } from "../../support/secret.ts";
import type { Dialer } from "./dialer.ts";

interface RegistriesOptions {
  readonly isEnabled: boolean;
  readonly dialer: Dialer;
  readonly env: Environment;
  readonly signal: AbortSignal;
}

const MAX_CLIENTS = 256;

/** The registries that a lab pulls from. They never get the Docker logins of the host. */
export class Registries {
  readonly #options: RegistriesOptions;
  /** Kept for their tokens. */
  readonly #clients = new Map<string, Upstream>();
  #dispatcher: Promise<Dispatcher> | undefined;

  constructor(options: RegistriesOptions) {
    this.#options = options;
  }

  /** @throws CastleError image/not-found, image/registry-unreachable if the lab may not use the registry */
  async open(image: ImageName, authorization: string | undefined): Promise<Upstream> {
    const key = `${image.registry}/${image.repository} ${authorization}`;
    const upstream = this.#clients.get(key) ?? (await this.#createClient(image, authorization));
    if (this.#clients.size >= MAX_CLIENTS) this.#clients.clear();
    this.#clients.set(key, upstream);
    return upstream;
  }

  async #createClient(image: ImageName, authorization: string | undefined): Promise<Upstream> {
    const { dialer, env, signal } = this.#options;
    const endpoint = registryEndpoint(image.registry);
    const kind = this.#assertAllowed(new URL(endpoint));
    // The kubelet retries.
    const options = { attempts: 1, signal };
    if (kind === "public" && authorization === undefined && (env["CASTLE_MIRROR"] ?? "") !== "") {
      return openUpstream(image, { ...options, environment: env });
    }
    const dispatcher = await (this.#dispatcher ??= createDispatcher(dialer));
    const login = authorization === undefined ? undefined : async () => parseLogin(authorization);
    return {
      registry: new RegistryClient({ ...options, endpoint, dispatcher, login }),
      repository: image.repository,
    };
  }

  #assertAllowed(url: URL): "named" | "public" {
    const { dialer, isEnabled } = this.#options;
    const kind = dialer.classify(url.hostname, readPort(url));
    // The node then tries the registry itself, which may be on the lab's LAN.
    if (kind === "local") throw new CastleError("image/not-found", { message: "the lab has no such image" });
    if (isEnabled && kind !== "denied") return kind;
    const why = isEnabled ? `CASTLE_LAB_UPSTREAMS denies ${url.host}` : "hypervisor.lab.internet is false";
    throw new CastleError("image/registry-unreachable", {
      message: `image not found in the lab, and ${why}; change that and run castle up, or use castle lab load`,
    });
  }
}

/** Redirects and token servers pass the same checks as the registry. */
async function createDispatcher(dialer: Dialer): Promise<Dispatcher> {
  const { Agent, buildConnector } = await loadHttpClient();
  const startTls = buildConnector({});
  const connect = async (...[target, done]: Parameters<typeof startTls>) => {
    try {
      const httpSocket = await dialer.connect(target.hostname, readPort(target));
      if (target.protocol === "https:") startTls({ ...target, httpSocket }, done);
      else done(null, httpSocket);
    } catch (cause) {
      done(new Error(describeNetworkError(cause), { cause }), null);
    }
  };
  return new Agent({ connect: (target, done) => void connect(target, done) });
}

function readPort({ port, protocol }: Pick<URL, "port" | "protocol">): number {
  if (port !== "") return Number(port);
  return protocol === "https:" ? 443 : 80;
}

function parseLogin(authorization: string): FoundCredentials {
  const [username = "", ...rest] = Buffer.from(authorization.slice("Basic ".length), "base64")
    .toString()
    .split(":");
  return {
    credentials: { username, password: new Secret(rest.join(":")) },
    source: "the pod's imagePullSecrets",
  };
}
