import { isIP, type Socket } from "node:net";
import { type Environment, readProxyUrl, readProxyVariable } from "../../support/http.ts";
import { isLocalHost, isPublicAddress } from "./addresses.ts";
import { hostNetwork } from "./host-network.ts";
import { matchesHost, type UpstreamRule } from "./rules.ts";

/** HTTPS, HTTP and SSH. Rules add others. */
const DEFAULT_PORTS = [443, 80, 22];

/** Opens every connection that leaves a lab, and decides which are allowed. */
export class Dialer {
  readonly #rules: readonly UpstreamRule[];
  readonly #env: Environment;
  readonly #network: typeof hostNetwork;

  constructor(rules: readonly UpstreamRule[], env: Environment, network = hostNetwork) {
    this.#rules = rules;
    this.#env = env;
    this.#network = network;
  }

  /** Classifies a host without a DNS lookup. */
  classify(host: string, port: number): "named" | "local" | "denied" | "public" {
    const rule = this.#findRule(host, port);
    if (rule?.isDenied === false) return "named";
    if (isLocalHost(host)) return "local";
    return rule === undefined ? "public" : "denied";
  }

  /** The ports that the rules allow for a host, without a lookup. */
  listAllowedPorts(host: string): number[] {
    const named = this.#rules.flatMap((rule) => (matchesHost(rule.host, host) ? (rule.port ?? []) : []));
    return [...new Set([...named, ...DEFAULT_PORTS])].filter((port) =>
      ["named", "public"].includes(this.classify(host, port)),
    );
  }

  /** The ports on which pods may reach a host. @throws Error if there is none, or the host does not exist */
  async listPorts(host: string): Promise<number[]> {
    const ports = this.listAllowedPorts(host);
    await this.#route(host, ports[0] ?? 443);
    return ports;
  }

  /** @throws Error with the reason */
  async connect(host: string, port: number): Promise<Socket> {
    return (await this.#route(host.replace(/\.+$/, ""), port))();
  }

  async #route(host: string, port: number): Promise<() => Promise<Socket>> {
    const { resolve, dial, dialProxy, listNetworks } = this.#network;
    const kind = this.classify(host, port);
    if (kind === "denied") throw new Error(`CASTLE_LAB_UPSTREAMS denies ${host}`);
    if (kind === "local") throw privateHostError(host);
    const { address, addressPort = port } = this.#findRule(host, port) ?? {};
    if (address !== undefined) return async () => dial(await resolve(address), addressPort);
    const proxy = this.#findProxy(host, port);
    const found =
      isIP(host) === 0
        ? await resolve(host).catch((error: unknown) => {
            // Behind a proxy, often only the proxy resolves public names.
            if (proxy === undefined) throw error;
            return [];
          })
        : [host];
    const allowed = found.filter((one) => kind === "named" || isPublicAddress(one, listNetworks()));
    // A proxy chooses among the addresses itself.
    if (allowed.length < (proxy === undefined ? 1 : found.length)) throw privateHostError(host);
    return () => (proxy === undefined ? dial(allowed, port) : dialProxy(proxy, host, port));
  }

  #findRule(host: string, port: number): UpstreamRule | undefined {
    return this.#rules.find((rule) => matchesHost(rule.host, host) && (rule.port ?? port) === port);
  }

  #findProxy(host: string, port: number): URL | undefined {
    const isExempt = readProxyVariable(this.#env, "no_proxy")
      .toLowerCase()
      .split(/[\s,]+/)
      .map((entry) => entry.replace(/^\*?\./, ""))
      .some(
        (entry) => entry === "*" || [host, `${host}:${port}`].some((to) => `.${to}`.endsWith(`.${entry}`)),
      );
    const secure = port === 80 ? "" : readProxyUrl(this.#env, "https_proxy");
    const proxy = secure === "" ? readProxyUrl(this.#env, "http_proxy") : secure;
    return isExempt || proxy === "" ? undefined : new URL(proxy);
  }
}

function privateHostError(host: string): Error {
  return new Error(
    `${host} is not a public host; to allow it, add it to CASTLE_LAB_UPSTREAMS and run castle up`,
  );
}
