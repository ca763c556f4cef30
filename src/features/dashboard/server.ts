import { randomBytes, timingSafeEqual } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { DashboardWatcher } from "./watcher.ts";
import type { DashboardDocument } from "./documents.ts";

export interface DashboardFile {
  readonly type: string;
  readonly content: Uint8Array;
}

export interface ServerOptions {
  /** 0 selects a free port. */
  readonly port: number;
  readonly watchers: readonly DashboardWatcher[];
  /** By path, including /index.html. */
  readonly files: ReadonlyMap<string, DashboardFile>;
  /** Called with a single-use URL, and again with a new one each time it is used. */
  readonly onAddress: (address: string) => void;
}

export interface DashboardServer {
  readonly port: number;
  readonly close: () => Promise<void>;
}

const HOST = "127.0.0.1";
const POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "connect-src 'self'",
  "img-src 'self' data:",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
].join("; ");

/**
 * Serves the dashboard on loopback, only to browsers that opened a printed URL. Other sites open in the same browser
 * can neither reach this server through their own host name nor send its cookie.
 * @throws Error with the code EADDRINUSE
 */
export async function serveDashboard({
  port,
  watchers,
  files,
  onAddress,
}: ServerOptions): Promise<DashboardServer> {
  const session = randomBytes(32).toString("base64url");
  let token = "";
  const streams = new Set<ServerResponse>();
  const server = createServer((request, response) => {
    response.setHeader("Content-Security-Policy", POLICY);
    response.setHeader("X-Content-Type-Options", "nosniff");
    response.setHeader("Referrer-Policy", "no-referrer");
    response.setHeader("Cache-Control", "no-store");
    const url = new URL(request.url ?? "/", `http://${HOST}`);
    if (request.method !== "GET" || !isOurs(request, own.port))
      return refuse(response, 403, "Access denied.");
    const cookie = `castle-${own.port}`;
    if (isSame(url.searchParams.get("token"), token)) {
      offerAddress();
      response.writeHead(303, {
        "Set-Cookie": `${cookie}=${session}; HttpOnly; SameSite=Strict; Path=/`,
        Location: "/",
      });
      response.end();
      return undefined;
    }
    if (!isSame(readCookie(request, cookie), session)) {
      return refuse(
        response,
        403,
        "Each dashboard URL works only once. Use the latest URL that castle dashboard printed.",
      );
    }
    const watcher = watchers[Number(url.searchParams.get("castle") ?? 0)];
    if (watcher === undefined) return refuse(response, 404, "Cluster not found.");
    if (url.pathname === "/events") {
      streams.add(response);
      response.on("close", () => streams.delete(response));
      return streamDocument(response, watcher, watchers);
    }
    const file =
      url.pathname === "/picture"
        ? watcher.picture(url.searchParams.get("site") ?? "")
        : files.get(url.pathname === "/" ? "/index.html" : url.pathname);
    if (file === undefined) return refuse(response, 404, "Page not found.");
    response.writeHead(200, { "Content-Type": file.type });
    response.end(file.content);
    return undefined;
  });
  server.listen(port, HOST);
  await once(server, "listening");
  const address = server.address();
  const own = { port: typeof address === "object" && address !== null ? address.port : port };
  const offerAddress = () => {
    token = randomBytes(24).toString("base64url");
    onAddress(`http://${HOST}:${own.port}/?token=${token}`);
  };
  offerAddress();
  return {
    port: own.port,
    close: async () => {
      for (const response of streams) response.end();
      server.closeAllConnections();
      await new Promise<void>((resolve) => server.close(() => resolve()));
    },
  };
}

/** Checks the Host and Origin headers. */
function isOurs({ headers: { host, origin } }: IncomingMessage, port: number): boolean {
  const names = new Set([`${HOST}:${port}`, `localhost:${port}`]);
  return names.has(host ?? "") && (origin === undefined || names.has(origin.replace("http://", "")));
}

function isSame(given: string | null | undefined, wanted: string): boolean {
  const [one, other] = [Buffer.from(given ?? ""), Buffer.from(wanted)];
  return one.length === other.length && one.length > 0 && timingSafeEqual(one, other);
}

function readCookie({ headers }: IncomingMessage, name: string): string | undefined {
  const cookies = (headers.cookie ?? "").split("; ");
  return cookies.find((one) => one.startsWith(`${name}=`))?.slice(name.length + 1);
}

function refuse(response: ServerResponse, status: number, text: string): void {
  response.writeHead(status, { "Content-Type": "text/plain; charset=utf-8" });
  response.end(`${text}\n`);
}

/** dashboard/connection.ts relies on this interval to detect a lost connection. */
const HEARTBEAT_MS = 15_000;

/** Sends a cluster's full document, then only the changed fields, until the browser disconnects. */
function streamDocument(
  response: ServerResponse,
  watcher: DashboardWatcher,
  all: readonly DashboardWatcher[],
): void {
  response.writeHead(200, { "Content-Type": "text/event-stream" });
  const sent = new Map<string, { readonly value: unknown; readonly text: string }>();
  const send = (document: DashboardDocument) => {
    // Do not queue updates for a suspended browser. It gets the latest document when it resumes.
    if (response.writableNeedDrain) return;
    const fields = { ...document, castles: all.map(({ name }) => name) };
    const changed = Object.entries(fields).flatMap(([key, value]) => {
      const before = sent.get(key);
      if (before?.value === value) return [];
      const text = JSON.stringify(value ?? null);
      sent.set(key, { value, text });
      return before?.text === text ? [] : [`${JSON.stringify(key)}:${text}`];
    });
    if (changed.length > 0) response.write(`data: {${changed.join(",")}}\n\n`);
  };
  const stop = watcher.watch(send);
  send(watcher.document);
  response.on("drain", () => send(watcher.document));
  const heartbeat = setInterval(() => {
    if (!response.writableNeedDrain) response.write("event: alive\ndata: 1\n\n");
  }, HEARTBEAT_MS);
  response.on("close", () => {
    clearInterval(heartbeat);
    stop();
  });
}
