import { randomBytes, randomUUID } from "node:crypto";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { type IncomingMessage, type ServerResponse, createServer } from "node:http";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { z } from "zod";
import { writeFileAtomic } from "../../support/write-file.ts";
import { listenOnLoopback } from "../lan/loopback.ts";
import { Authenticator, type InfisicalIdentity } from "./authenticator.ts";
import { ApiError } from "./api-error.ts";
import { InfisicalRoutes } from "./routes.ts";
import { readSettings } from "./settings.ts";
import { Vault } from "./vault.ts";

export interface InfisicalOptions {
  /** Keeps secrets, identity and settings over restarts; mode 0700. */
  readonly folder: string;
  /** On 127.0.0.1; 0 picks a free port. */
  readonly port: number;
}

export interface InfisicalServer extends InfisicalIdentity {
  /** Read on each request, so changes take effect immediately. */
  readonly settings: string;
  readonly url: string;
  readonly close: () => Promise<void>;
}

const identityShape = z.object({ project: z.string(), clientId: z.string(), clientSecret: z.string() });

/**
 * A simulated Infisical on loopback, for labs and tests. It is independent of any lab, because its data must outlive
 * the cluster, like that of a real Infisical.
 */
export async function serveInfisical({ folder, port }: InfisicalOptions): Promise<InfisicalServer> {
  const [vault, identity] = await Promise.all([
    Vault.open(join(folder, "vault.json")),
    ensureIdentity(join(folder, "identity.json")),
  ]);
  const settings = join(folder, "settings.json");
  const routes = new InfisicalRoutes(vault, new Authenticator(identity), identity.project);
  const server = createServer((request, response) => void serve({ routes, settings }, request, response));
  const bound = await listenOnLoopback(server, port);
  return {
    ...identity,
    settings,
    url: `http://127.0.0.1:${bound}`,
    close: async () => {
      server.close();
      server.closeAllConnections();
      await once(server, "close");
    },
  };
}

async function ensureIdentity(file: string): Promise<InfisicalIdentity> {
  const kept = await readFile(file, "utf8").catch(() => undefined);
  if (kept !== undefined) return identityShape.parse(JSON.parse(kept));
  const made = {
    project: randomUUID(),
    clientId: randomUUID(),
    clientSecret: randomBytes(32).toString("hex"),
  };
  await writeFileAtomic(file, `${JSON.stringify(made, undefined, 2)}\n`);
  return made;
}

async function serve(
  { routes, settings }: { readonly routes: InfisicalRoutes; readonly settings: string },
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const { method = "GET", headers } = request;
  const url = new URL(request.url ?? "/", "http://infisical");
  const sendJson = (status: number, document: unknown, headers: Readonly<Record<string, string>> = {}) => {
    response.writeHead(status, { "content-type": "application/json; charset=utf-8", ...headers });
    response.end(JSON.stringify(document));
  };
  try {
    const body = await buffer(request);
    // The server of July 2024 answered 413. Later ones report it like any unexpected error.
    if (body.length > 2 ** 20) throw new Error("Request body is too large");
    const call = {
      method,
      path: url.pathname,
      query: Object.fromEntries(url.searchParams),
      body: method === "GET" ? undefined : JSON.parse(body.toString()),
      authorization: headers.authorization,
    };
    const result = await routes.handle(call, await readSettings(settings));
    sendJson(200, result);
  } catch (error) {
    const reqId = `req-${randomBytes(6).toString("base64url")}`;
    if (error instanceof z.ZodError)
      return sendJson(422, { reqId, statusCode: 422, error: "ValidationFailure", message: error.issues });
    const fault =
      error instanceof ApiError ? error : new ApiError(500, "InternalServerError", "Something went wrong");
    const { status: statusCode, message, kind } = fault;
    sendJson(statusCode, { reqId, statusCode, message, error: kind }, fault.headers);
  }
}
