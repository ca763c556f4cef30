import type { Dispatcher } from "undici";
import { sharedLookup } from "./http-lookup.ts";
import { interruptible } from "./interruptible.ts";

export type Environment = Readonly<Record<string, string | undefined>>;

export interface HttpRequest
  extends Omit<Dispatcher.RequestOptions, "path" | "origin" | "headers" | "signal"> {
  readonly headers?: Readonly<Record<string, string>>;
  /** Has the proxy variables. */
  readonly env: Environment;
  /** Replaces the default way to connect, proxies included. */
  readonly dispatcher?: Dispatcher | undefined;
  /** Milliseconds for DNS, TCP and TLS; 10 s by default. */
  readonly connectTimeout?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** Includes the lookup, in which the resolver waits 5 s for each name server that is down. */
const CONNECT_TIMEOUT_MS = 10_000;
/** For requests whose failure costs more than the wait. */
export const LONG_CONNECT_TIMEOUT_MS = 30_000;
/** The time without data after which a connected server counts as dead. */
const IDLE_TIMEOUT_MS = 30_000;
/** By default Node gives up on an address after 250 ms, which is less than a round trip on some links. */
const CONNECT = { autoSelectFamilyAttemptTimeout: 1_000, lookup: sharedLookup };
const LOOPBACK = /^(?:localhost|127(?:\.\d+){3}|\[::1\])$/;

const dispatchers = new Map<string, Dispatcher>();

/** undici is slow to load, and most commands do not need it. */
export function loadHttpClient(): Promise<typeof import("./http-undici.ts")> {
  return import("./http-undici.ts");
}

/** Sends one request, through the environment's proxy unless it goes to loopback. Does not follow redirects. */
export async function sendRequest(
  url: URL,
  { env, dispatcher, connectTimeout = CONNECT_TIMEOUT_MS, signal, headers, ...options }: HttpRequest,
): Promise<Dispatcher.ResponseData> {
  const { request } = await loadHttpClient();
  const proxies = LOOPBACK.test(url.hostname) ? {} : env;
  const response = request(url, {
    headers: { "user-agent": "castle", ...headers },
    headersTimeout: IDLE_TIMEOUT_MS,
    bodyTimeout: IDLE_TIMEOUT_MS,
    ...options,
    dispatcher: dispatcher ?? (await selectDispatcher(proxies, connectTimeout)),
    signal: signal ?? null,
  });
  if (signal === undefined) return response;
  // undici notices the signal only once it has connected. The copy keeps a second listener off a shared signal.
  return interruptible(AbortSignal.any([signal]), response).catch((error: unknown) => {
    signal.throwIfAborted();
    throw error;
  });
}

/** Reads a proxy variable. The lower-case name wins, as in curl. */
export function readProxyVariable(env: Environment, name: "http_proxy" | "https_proxy" | "no_proxy"): string {
  return [env[name], env[name.toUpperCase()]].find(Boolean)?.trim() ?? "";
}

/** Why a request failed, in a few words. */
export function describeNetworkError(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const code = "code" in error && typeof error.code === "string" ? error.code : undefined;
  return code === undefined || code.startsWith("UND_ERR") ? error.message : code;
}

async function selectDispatcher(env: Environment, timeout: number): Promise<Dispatcher> {
  const { EnvHttpProxyAgent, Pool } = await loadHttpClient();
  const proxies = {
    httpProxy: readProxyUrl(env, "http_proxy"),
    httpsProxy: readProxyUrl(env, "https_proxy"),
    noProxy: readProxyVariable(env, "no_proxy"),
  };
  const key = JSON.stringify([proxies, timeout]);
  const connect = { ...CONNECT, timeout };
  const dispatcher =
    dispatchers.get(key) ??
    new EnvHttpProxyAgent({
      ...proxies,
      connect,
      proxyTls: connect,
      requestTls: connect,
      // Squid and apt-cacher-ng refuse CONNECT to port 80.
      proxyTunnel: false,
      clientFactory: (origin, options) =>
        failClosedTunnels(new Pool(origin, { ...options, headersTimeout: timeout })),
    });
  dispatchers.set(key, dispatcher);
  return dispatcher;
}

/** When a proxy hangs up on CONNECT, undici reconnects without end unless the error loses its code. */
function failClosedTunnels(proxy: Dispatcher): Dispatcher {
  const connect = proxy.connect.bind(proxy);
  return Object.assign(proxy, {
    connect: (options: Dispatcher.ConnectOptions) =>
      connect(options).catch((error: unknown) => {
        throw new Error(`the proxy did not open a tunnel (${describeNetworkError(error)})`);
      }),
  });
}

export function readProxyUrl(env: Environment, name: "http_proxy" | "https_proxy"): string {
  const value = readProxyVariable(env, name);
  if (value === "") return "";
  const url = value.includes("://") ? value : `http://${value}`;
  // The parser's own error would carry the password.
  if (!URL.canParse(url)) throw new Error(`${name.toUpperCase()} is not a URL`);
  return url;
}
