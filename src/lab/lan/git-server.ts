import { once } from "node:events";
import { exists } from "../../support/exists.ts";
import { spawn } from "node:child_process";
import { timingSafeEqual } from "node:crypto";
import { mkdir, readFile, rename } from "node:fs/promises";
import { type IncomingMessage, type ServerResponse, createServer } from "node:http";
import { dirname, join } from "node:path";
import { z } from "zod";
import { memoize } from "../../support/memoize.ts";
import { run } from "../../support/run.ts";
import { withTemporaryFolder } from "../../support/scratch-folder.ts";
import { computeDigest } from "../../support/sha256.ts";
import { backendEnvironment, forwardResponse } from "./git-backend.ts";

export const gitServerShape = z.strictObject({
  host: z.string(),
  port: z.int().min(0).max(65_535),
  /** Folder of the bare repositories. */
  repositories: z.string(),
  /**
   * File, mode 0600, with a "USER:TOKEN" for each kind of repository: any user of the machine can read a command's
   * options.
   */
  login: z.string(),
});
export type GitServerOptions = Readonly<z.infer<typeof gitServerShape>>;

export interface GitServer {
  readonly port: number;
  close(): Promise<void>;
}

/** Accepts only Git's smart protocol for NAME.git, optionally in folders. No segment may start with a dot. */
const ADDRESS =
  /^\/(?<name>(?:[a-z0-9_][\w.-]{0,99}\/){0,4}[a-z0-9_][\w.-]{0,99}\.git)(?<call>\/info\/refs|\/git-upload-pack|\/git-receive-pack)$/i;

/** The prefix of site source repositories, which the cluster's login cannot access. */
const SOURCES = "sources/";

/**
 * Serves bare repositories by `git http-backend` to clients with the token of their kind, for reading and writing. The
 * first request for a repository creates it.
 * @throws Error if the login cannot be read or the port is taken
 */
export async function serveGit(options: GitServerOptions): Promise<GitServer> {
  // Read for each request, because a rotation changes the file.
  const readLogins = async () => (await readFile(options.login, "utf8")).trim().split("\n");
  await readLogins();
  const creating = new Map<string, Promise<void>>();
  const ensureRepository = (name: string) =>
    memoize(creating, name, () =>
      createRepository(options.repositories, name).finally(() => creating.delete(name)),
    );
  const server = createServer((request, response) => {
    void handleRequest(request, response, { readLogins, ensureRepository, folder: options.repositories });
  });
  // A push may take long, and Git's clients keep a connection open between requests.
  server.requestTimeout = 0;
  server.keepAliveTimeout = 60_000;
  await once(server.listen(options.port, options.host), "listening");
  const bound = server.address();
  return {
    port: bound === null || typeof bound === "string" ? options.port : bound.port,
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        server.closeAllConnections();
      }),
  };
}

interface ServerContext {
  /** USER:TOKEN for the cluster's repositories, for the sources of sites, and the cluster's previous one, if any. */
  readonly readLogins: () => Promise<readonly string[]>;
  readonly ensureRepository: (name: string) => Promise<void>;
  readonly folder: string;
}

async function handleRequest(
  request: IncomingMessage,
  response: ServerResponse,
  { readLogins, ensureRepository, folder }: ServerContext,
): Promise<void> {
  try {
    const logins = await readLogins();
    const login = logins.find((one) => hasLogin(request.headers.authorization, one));
    if (login === undefined) {
      sendError(request, response, { status: 401, text: "the lab's user and token are required" });
      return;
    }
    const url = new URL(request.url ?? "/", "http://git.lan");
    const { name, call } = ADDRESS.exec(decodeURI(url.pathname))?.groups ?? {};
    if (name === undefined || call === undefined || name.slice(0, -4).includes(".git/")) {
      sendError(request, response, { status: 404, text: "expected /NAME.git over Git's smart protocol" });
      return;
    }
    if (name.startsWith(SOURCES) !== (login === logins[1])) {
      sendError(request, response, { status: 403, text: "this login is for other repositories" });
      return;
    }
    await ensureRepository(name);
    const [user = ""] = login.split(":");
    const env = backendEnvironment(request, { url, folder, path: name + call, user });
    await runBackend(request, response, env);
  } catch (error) {
    const text = error instanceof Error ? error.message : String(error);
    if (response.headersSent) response.destroy();
    else sendError(request, response, { status: 500, text });
  }
}

async function runBackend(
  request: IncomingMessage,
  response: ServerResponse,
  env: NodeJS.ProcessEnv,
): Promise<void> {
  // Runs the backend directly rather than as a child of `git`, so the kernel kills it whenever this server exits.
  const program = join(await execPath(), "git-http-backend");
  if (request.destroyed && !request.complete) return;
  const backend = spawn("setpriv", ["--pdeathsig", "KILL", program], {
    env,
    stdio: ["pipe", "pipe", "inherit"],
  });
  // Git may answer without reading the whole request.
  backend.stdin.on("error", () => {});
  request.on("error", () => backend.stdin.destroy());
  // Otherwise the client would retry again and again.
  request.on("close", () => {
    if (!request.complete) backend.kill("SIGKILL");
  });
  request.pipe(backend.stdin);
  // A client that went away gets no answer: Git notices at its next write.
  response.on("close", () => {
    if (!response.writableFinished) backend.stdout.destroy();
  });
  return new Promise((resolve, reject) => {
    backend.once("error", reject);
    backend.once("close", resolve);
    forwardResponse(backend.stdout, response).catch(reject);
  });
}

let execPathResult: Promise<string> | undefined;

/** The folder of Git's own programs. */
function execPath(): Promise<string> {
  execPathResult ??= run("git", ["--exec-path"]).then(({ stdout }) => stdout.trim());
  return execPathResult;
}

function sendError(
  request: IncomingMessage,
  response: ServerResponse,
  { status, text }: { readonly status: number; readonly text: string },
): void {
  // The rest of the request is not read, so the connection cannot be reused.
  response.writeHead(status, {
    "content-type": "text/plain; charset=utf-8",
    connection: request.complete || request.method === "GET" ? "keep-alive" : "close",
    ...(status === 401 ? { "www-authenticate": 'Basic realm="castle lab", charset="UTF-8"' } : {}),
  });
  response.end(`${text}\n`);
  request.resume();
}

function hasLogin(header: string | undefined, login: string): boolean {
  const credentials = /^Basic +(\S+)$/i.exec(header ?? "")?.[1];
  if (credentials === undefined) return false;
  const given = computeDigest("sha256", Buffer.from(credentials, "base64"));
  return timingSafeEqual(given, computeDigest("sha256", login));
}

/** Creates a missing bare repository under a temporary name and renames it, so a kill never leaves a partial one. */
async function createRepository(folder: string, name: string): Promise<void> {
  const path = join(folder, name);
  if (await exists(path)) return;
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  await withTemporaryFolder(join(folder, ".new-"), async (draft) => {
    const args = ["init", "--quiet", "--bare", "--template=", "--initial-branch=main", draft];
    await run("git", args, { timeout: 10_000 });
    await rename(draft, path);
  });
}
