import type { IncomingMessage, ServerResponse } from "node:http";
import { type Server, createServer } from "node:https";
import { setTimeout as delay } from "node:timers/promises";
import { promisify } from "node:util";
import { gzip } from "node:zlib";
import { computeDigest } from "../../../support/sha256.ts";
import { type ApiToken, type HypervisorSettings, REFUSAL_DELAY_MS } from "../settings.ts";
import { Access, type PoolMembers } from "./access.ts";
import { ApiError } from "./api-error.ts";
import { type Input, parseForm, parseJsonBody } from "./input.ts";
import { assertWritable } from "./quorum.ts";
import { type Route, matchRoute } from "./route.ts";
import { timingSafeEqual } from "node:crypto";

const PREFIX = "/api2/json/";
const MAX_BODY_BYTES = 1024 * 1024;
const METHODS = new Set(["GET", "POST", "PUT", "DELETE"]);
/** Bytes from which a response is compressed for clients that accept it. */
const MIN_GZIP_BYTES = 1024;

const compress = promisify(gzip);

export interface ApiServerOptions {
  readonly settings: HypervisorSettings;
  readonly routes: readonly Route[];
  readonly listPoolMembers: () => PoolMembers;
  /** PEM of private key and certificate. */
  readonly key: string;
  readonly certificate: string;
  /** One line for each call that changes something or fails; never parameters, they may hold secrets. */
  readonly log: (line: string) => void;
}

/** A page of rows with the total count. */
export class Page {
  readonly rows: readonly unknown[];
  readonly total: number;

  constructor(rows: readonly unknown[], total: number) {
    this.rows = rows;
    this.total = total;
  }
}

/** The HTTPS server of the API, not yet listening. HTTP/1.1 only, because errors travel in the reason phrase. */
export function createApiServer(options: ApiServerOptions): Server {
  return createServer(
    { key: options.key, cert: options.certificate, minVersion: "TLSv1.3", requestTimeout: 30_000 },
    (request, response) => void serve(options, request, response),
  );
}

async function serve(
  options: ApiServerOptions,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const { method = "GET", url = "/" } = request;
  const [path = "/"] = url.split("?");
  const compressed = /\bgzip\b/.test(request.headers["accept-encoding"] ?? "");
  try {
    const data = await handleRequest(options, request);
    if (method !== "GET") options.log(`${method} ${path} 200`);
    const body = data instanceof Page ? { data: data.rows, total: data.total } : { data: data ?? null };
    await send(response, { status: 200, reason: "OK", body, compressed });
  } catch (error) {
    const cause = error instanceof Error ? error.message : "internal error";
    const fault = error instanceof ApiError ? error : new ApiError(500, cause);
    const reason = reasonPhrase(fault.message);
    options.log(`${method} ${path} ${fault.status} ${reason}`);
    const { status, message, errors } = fault;
    const body = {
      data: null,
      message: status === 501 ? message : `${message}\n`,
      ...(Object.keys(errors).length === 0 ? {} : { errors }),
    };
    await send(response, { status, reason, body: fault.hasBody ? body : undefined, compressed });
  }
}

async function handleRequest(options: ApiServerOptions, request: IncomingMessage): Promise<unknown> {
  const { method = "GET", url = "/", headers } = request;
  const { settings } = options;
  if (!METHODS.has(method)) throw new ApiError(501, `method '${method}' not available`, { hasBody: false });
  const reason = findTokenFault(headers.authorization, settings.token);
  // Delays every refusal, so that tokens cannot be guessed quickly.
  if (reason !== undefined) throw await delayedError(settings, 401, reason);
  const [rawPath = "/", query = ""] = url.split(/\?(.*)/s);
  if (!rawPath.startsWith(PREFIX)) throw new ApiError(404, `no such file '${reasonPhrase(rawPath)}'`);
  const segments = decodeSegments(rawPath.slice(PREFIX.length));
  const match = matchRoute(options.routes, method, segments);
  if (match === undefined) {
    throw new ApiError(501, `Method '${method} /${segments.join("/")}' not implemented`);
  }
  const { route, values } = match;
  const path = (name: string) => values.get(name) ?? "";
  const access = new Access(options.listPoolMembers(), settings.grants);
  route.permission?.(access, path);
  const host = values.get("host");
  if (host !== undefined) await assertHostReachable(settings, host);
  const input = new Map([...parseForm(query), ...(await readBody(request))]);
  await assertWritable(settings, route, values);
  return await route.handle({ path, input, user: settings.token.id, access });
}

/** Proxmox forwards host-specific requests to that host. */
async function assertHostReachable(settings: HypervisorSettings, host: string): Promise<void> {
  if (!settings.hosts.includes(host)) {
    const reason = `failed to get address info for: ${host}: Temporary failure in name resolution`;
    throw new ApiError(500, `hostname lookup '${host}' failed - ${reason}`);
  }
  if (settings.outages?.hosts?.has(host) === true)
    throw await delayedError(settings, 595, "No route to host");
}

async function delayedError(
  { timing }: HypervisorSettings,
  status: number,
  reason: string,
): Promise<ApiError> {
  await delay(timing?.refusalDelay ?? REFUSAL_DELAY_MS);
  return new ApiError(status, reason, { hasBody: false });
}

function decodeSegments(path: string): readonly string[] {
  try {
    const segments = path.split("/").map((segment) => decodeURIComponent(segment));
    return segments.at(-1) === "" ? segments.slice(0, -1) : segments;
  } catch {
    throw new ApiError(400, "malformed path");
  }
}

async function readBody(request: IncomingMessage): Promise<Input> {
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of request as AsyncIterable<Buffer>) {
    size += chunk.length;
    if (size > MAX_BODY_BYTES) throw new ApiError(413, "request body too large");
    chunks.push(chunk);
  }
  if (size === 0) return new Map();
  const text = Buffer.concat(chunks).toString("utf8");
  const [type = ""] = (request.headers["content-type"] ?? "").split(";");
  switch (type.trim().toLowerCase()) {
    case "application/json":
      return parseJsonBody(text);
    case "":
    case "application/x-www-form-urlencoded":
      return parseForm(text);
    default:
      throw new ApiError(415, `unsupported content type '${type}'`);
  }
}

interface Reply {
  readonly status: number;
  readonly reason: string;
  /** Undefined: only a status line. */
  readonly body: unknown;
  /** Whether the client can read gzip. */
  readonly compressed: boolean;
}

async function send(response: ServerResponse, { status, reason, body, compressed }: Reply): Promise<void> {
  const plain = Buffer.from(body === undefined ? "" : JSON.stringify(body));
  const packed = compressed && plain.length > MIN_GZIP_BYTES;
  const content = packed ? await compress(plain) : plain;
  response.writeHead(status, reason, {
    ...(body === undefined ? {} : { "content-type": "application/json;charset=UTF-8" }),
    ...(packed ? { "content-encoding": "gzip" } : {}),
    "content-length": content.length,
    "cache-control": "max-age=0",
    pragma: "no-cache",
  });
  response.end(content);
}

/** The header line must stay one line of plain ASCII. */
function reasonPhrase(message: string): string {
  const [first = ""] = message.split("\n");
  return first.replaceAll(/[^\x20-\x7e]+/g, " ").slice(0, 500);
}

const SCHEME = "PVEAPIToken=";

/**
 * Why a call is rejected; undefined: it is not. Digests are compared, so that the response time reveals neither content
 * nor length of the secret.
 */
function findTokenFault(authorization: string | undefined, token: ApiToken): string | undefined {
  if (authorization === undefined || !authorization.startsWith(SCHEME)) return "No ticket";
  const given = computeDigest("sha256", authorization.slice(SCHEME.length));
  const expected = computeDigest("sha256", `${token.id}=${token.secret.reveal()}`);
  return timingSafeEqual(given, expected) ? undefined : "Authentication failed!";
}
