import type { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import type { Dispatcher } from "undici";
import { CastleError } from "../../support/errors/castle-error.ts";
import { isFailure } from "../../support/errors/failure.ts";
import { describeNetworkError, type Environment, type HttpRequest, sendRequest } from "../../support/http.ts";
import { parseJson } from "../../support/json.ts";
import { memoize } from "../../support/memoize.ts";
import { parseRegistryChallenge, type RegistryChallenge } from "./registry-challenge.ts";
import type { FoundCredentials, RegistryCredentials } from "./registry-credentials.ts";
import {
  busyError,
  headerText,
  limitDocument,
  readReason,
  type RegistryResponse,
} from "./registry-response.ts";

export interface RegistryAccess {
  /** `https://ghcr.io`, or `http://…` for one on the LAN. */
  readonly endpoint: string;
  /** If the endpoint is a mirror: the registry that it stands in for. */
  readonly upstream?: string | undefined;
  /** Looks for a login, called once the registry demands one; a refusal names its origin. */
  readonly login?: (() => Promise<FoundCredentials>) | undefined;
  /** Has the proxy variables; without it, and on loopback, connections are direct. */
  readonly environment?: Environment | undefined;
  /** How connections are made (a unix socket, one's own CA); by default undici's. */
  readonly dispatcher?: Dispatcher | undefined;
  /** Milliseconds. */
  readonly connectTimeout?: number | undefined;
  /** Its images are public, so a pull is repeated without the login if that is refused or cannot be read. */
  readonly isPublic?: boolean;
  readonly signal?: AbortSignal | undefined;
}

export interface RegistryRequest {
  readonly method: "DELETE" | "GET" | "HEAD" | "PATCH" | "POST" | "PUT";
  /** Below the endpoint, or a whole URL that the registry gave. */
  readonly path: string;
  /** Token scope, `repository:NAME:pull` or `repository:NAME:pull,push`; several with a space between. */
  readonly scope: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** Called again for each try, since a stream can be read once. */
  readonly body?: () => Readable | Uint8Array;
  /** How often it may find its authorization too old or too small; 3 by default. */
  readonly renewals?: number;
}

type ExchangeOptions = Omit<HttpRequest, "env">;

const PING_TIMEOUT_MS = 8_000;
/** How a TLS handshake with a plain HTTP server fails. */
const NOT_TLS = new Set(["EPROTO", "ERR_SSL_WRONG_VERSION_NUMBER", "ERR_SSL_PACKET_LENGTH_TOO_LONG"]);
const MAX_REDIRECTS = 5;
const MAX_RENEWALS = 3;
const LOGIN_ERRORS: ReadonlySet<string> = new Set(["image/registry-refused", "image/credentials"]);

/** Requests to one registry: authorization when it is demanded, and redirects without leaking it. */
export class RegistryHttp {
  /** For messages. */
  readonly host: string;
  readonly #access: RegistryAccess;
  readonly #authorization = new Map<string, string>();
  readonly #pendingAuthorizations = new Map<string, Promise<string>>();
  #login: Promise<FoundCredentials> | undefined;
  /** By the scopes that it has pulled after the login failed. */
  readonly #anonymous = new Map<string, RegistryHttp>();

  constructor(access: RegistryAccess) {
    this.#access = access;
    this.host = new URL(access.endpoint).host;
  }

  async hasLogin(): Promise<boolean> {
    return (await this.#foundLogin())?.credentials !== undefined;
  }

  /**
   * Resolves the Location header of a response, which may be relative. A registry behind a proxy may name HTTP for
   * HTTPS.
   */
  locate(location: string, path: string): string {
    const endpoint = new URL(this.#access.endpoint);
    const url = new URL(location, new URL(path, endpoint));
    if (endpoint.protocol === "https:" && url.protocol === "http:" && url.hostname === endpoint.hostname) {
      url.protocol = endpoint.protocol;
      url.port = endpoint.port;
    }
    return url.href;
  }

  /** @throws CastleError image/registry-unreachable */
  async ping(): Promise<void> {
    const url = new URL("/v2/", this.#access.endpoint);
    const { statusCode, body } = await this.#exchange(url, {
      method: "GET",
      headersTimeout: PING_TIMEOUT_MS,
      bodyTimeout: PING_TIMEOUT_MS,
    });
    await body.dump();
    // A registry may ask for a login or redirect. These come from a proxy that blocks it or cannot reach it.
    if (statusCode === 403 || statusCode >= 500) throw this.#unreachable(this.host, `HTTP ${statusCode}`);
  }

  /**
   * @throws CastleError image/registry-unreachable, image/registry-busy, and of the authorization
   * image/registry-refused, image/credentials
   */
  async send(wanted: RegistryRequest): Promise<RegistryResponse> {
    const known = this.#anonymous.get(wanted.scope);
    if (known !== undefined) return known.send(wanted);
    return this.#sendWithLogin(wanted).catch(async (error: unknown) => {
      if (this.#access.isPublic !== true || !isFailure(error) || !LOGIN_ERRORS.has(error.code)) throw error;
      if (!(await this.hasLogin().catch(() => true))) throw error;
      const anonymous = new RegistryHttp({ ...this.#access, login: undefined });
      const response = await anonymous.send(wanted).catch((second: unknown) => {
        throw isFailure(second) && LOGIN_ERRORS.has(second.code) ? error : second;
      });
      this.#anonymous.set(wanted.scope, anonymous);
      return response;
    });
  }

  async #sendWithLogin(wanted: RegistryRequest): Promise<RegistryResponse> {
    for (let renewals = 0; ; renewals += 1) {
      const used = this.#authorization.get(wanted.scope);
      const response = await this.#follow(wanted);
      const { statusCode, headers } = response;
      if (statusCode !== 401 && statusCode !== 403) return response;
      const refused = `denied ${wanted.scope} (HTTP ${statusCode}${reasonText(await readReason(response))})`;
      if (statusCode === 403 || renewals >= (wanted.renewals ?? MAX_RENEWALS))
        return this.#throwRefused(refused);
      const challenge = parseRegistryChallenge(headerText(headers["www-authenticate"]));
      if (challenge === undefined) return this.#throwRefused("requires an unsupported authentication scheme");
      // A new token lacks the permission, so another one would too.
      if (renewals > 0 && challenge.isInsufficient === true) return this.#throwRefused(refused);
      // A name and password that were refused once are refused again; a token may only have expired.
      if ((await this.#renew(challenge, wanted.scope, used)) === used) return this.#throwRefused(refused);
    }
  }

  /** The body of a response. @throws CastleError image/registry-unreachable if the connection breaks meanwhile */
  async *content({ body }: RegistryResponse): AsyncGenerator<Uint8Array> {
    try {
      yield* body;
    } catch (error) {
      throw this.#unreachable(this.host, error);
    }
  }

  /** Of several requests that find their token too old, one asks for a new one and all use it. */
  async #renew(challenge: RegistryChallenge, scope: string, used: string | undefined): Promise<string> {
    const known = this.#authorization.get(scope);
    if (known !== undefined && known !== used) return known;
    const fresh = await memoize(this.#pendingAuthorizations, scope, () =>
      this.#authorize(challenge, scope).finally(() => this.#pendingAuthorizations.delete(scope)),
    );
    this.#authorization.set(scope, fresh);
    return fresh;
  }

  async #follow(wanted: RegistryRequest): Promise<RegistryResponse> {
    const origin = new URL(this.#access.endpoint).origin;
    let url = new URL(wanted.path, this.#access.endpoint);
    if (this.#access.upstream !== undefined) url.searchParams.set("ns", this.#access.upstream);
    for (let hop = 0; hop <= MAX_REDIRECTS; hop += 1) {
      const authorization = url.origin === origin ? this.#authorization.get(wanted.scope) : undefined;
      const response = await this.#exchange(url, {
        method: wanted.method,
        headers: { ...wanted.headers, ...(authorization === undefined ? {} : { authorization }) },
        ...(wanted.body === undefined ? {} : { body: wanted.body() }),
      });
      const location = headerText(response.headers["location"]);
      if (response.statusCode < 300 || response.statusCode >= 400 || location === "") return response;
      await response.body.dump();
      url = new URL(location, url);
    }
    return this.#throwRefused(`redirects more than ${MAX_REDIRECTS} times`);
  }

  async #authorize(challenge: RegistryChallenge, scope: string): Promise<string> {
    const credentials = (await this.#foundLogin())?.credentials;
    if (challenge.scheme === "basic") {
      const basic = basicOf(credentials);
      if (basic === undefined)
        return this.#throwRefused("requires a user name and password, but none are set");
      return basic;
    }
    const scopes = new Set([...(challenge.scope ?? "").split(" "), ...scope.split(" ")].filter(Boolean));
    const answer = await this.#exchange(...tokenRequest(challenge, [...scopes], credentials));
    const { host } = new URL(challenge.realm);
    if (answer.statusCode !== 200) {
      const reason = reasonText(await readReason(answer));
      const why = `issued no token for ${scope} (HTTP ${answer.statusCode} from ${host}${reason})`;
      const busy = busyError(answer, `the registry ${this.host} ${why}`);
      if (busy !== undefined) throw busy;
      return this.#throwRefused(why);
    }
    const token = tokenOf(parseJson(await text(limitDocument(this.content(answer)))));
    if (token === undefined) return this.#throwRefused(`returned a response without a token from ${host}`);
    return `Bearer ${token}`;
  }

  async #exchange(url: URL, options: ExchangeOptions): Promise<RegistryResponse> {
    const { dispatcher, environment = {}, connectTimeout, signal } = this.#access;
    try {
      return await sendRequest(url, { ...options, env: environment, dispatcher, connectTimeout, signal });
    } catch (error) {
      throw this.#unreachable(url.host, error);
    }
  }

  /** An interruption is not reported as an unreachable registry. */
  #unreachable(host: string, error: unknown): unknown {
    if (this.#access.signal?.aborted === true) return error;
    const why = describeNetworkError(error);
    return new CastleError("image/registry-unreachable", {
      message: `the registry ${host} does not respond: ${why}`,
      hint: NOT_TLS.has(why)
        ? `if it uses plain HTTP, add --insecure-registry ${host}`
        : "check the network and the name of the registry",
      cause: error,
    });
  }

  #foundLogin(): Promise<FoundCredentials> | undefined {
    this.#login ??= this.#access.login?.();
    return this.#login;
  }

  async #throwRefused(what: string): Promise<never> {
    const source = (await this.#foundLogin())?.source;
    throw new CastleError("image/registry-refused", {
      message: `the registry ${this.host} ${what}${source === undefined ? "" : `; tried with ${source}`}`,
      ...(source === undefined ? {} : { hint: loginHint(this.host) }),
    });
  }
}

function reasonText(reason: string): string {
  return reason === "" ? "" : `: ${reason}`;
}

function basicOf(credentials: RegistryCredentials | undefined): string | undefined {
  if (credentials === undefined || "identityToken" in credentials) return undefined;
  const { username, password } = credentials;
  return `Basic ${Buffer.from(`${username}:${password.reveal()}`).toString("base64")}`;
}

type TokenRequest = readonly [url: URL, options: ExchangeOptions];

/** Docker's ways to get a token: a GET with name and password, or OAuth's POST with what an earlier login left. */
function tokenRequest(
  { realm, service }: Extract<RegistryChallenge, { scheme: "bearer" }>,
  scopes: readonly string[],
  credentials: RegistryCredentials | undefined,
): TokenRequest {
  const url = new URL(realm);
  if (credentials !== undefined && "identityToken" in credentials) {
    const form = new URLSearchParams({
      grant_type: "refresh_token",
      refresh_token: credentials.identityToken.reveal(),
      client_id: "castle",
      ...(service === undefined ? {} : { service }),
      scope: scopes.join(" "),
    });
    const headers = { "content-type": "application/x-www-form-urlencoded" };
    return [url, { method: "POST", headers, body: form.toString() }];
  }
  if (service !== undefined) url.searchParams.set("service", service);
  for (const scope of scopes) url.searchParams.append("scope", scope);
  const basic = basicOf(credentials);
  return [url, { method: "GET", headers: basic === undefined ? {} : { authorization: basic } }];
}

function tokenOf(answer: unknown): string | undefined {
  if (typeof answer !== "object" || answer === null) return undefined;
  if ("token" in answer && typeof answer.token === "string") return answer.token;
  if ("access_token" in answer && typeof answer.access_token === "string") return answer.access_token;
  return undefined;
}

/** The command that logs Docker, and castle with it, in at a registry. */
export function loginHint(host: string): string {
  if (host === "registry-1.docker.io") return "docker login, with a read-write access token";
  if (host === "ghcr.io") return "docker login ghcr.io, with a personal access token that has write:packages";
  const region = /^\d+\.dkr\.ecr\.([-a-z0-9]+)\.amazonaws\.com(?:\.cn)?$/.exec(host)?.[1];
  if (region !== undefined) {
    return `aws ecr get-login-password --region ${region} | docker login --username AWS --password-stdin ${host}`;
  }
  if (/(?:^|\.|-)(?:gcr\.io|docker\.pkg\.dev)$/.test(host)) return `gcloud auth configure-docker ${host}`;
  return `docker login ${host}`;
}
