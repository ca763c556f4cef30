import { createHash, randomUUID } from "node:crypto";
import { createWriteStream } from "node:fs";
import { mkdir, open, readdir, rename, rm, stat } from "node:fs/promises";
import { createServer, type Http2ServerRequest, type Http2ServerResponse } from "node:http2";
import { basename, dirname, join } from "node:path";
import type { Duplex } from "node:stream";
import { pipeline } from "node:stream/promises";
import { ignoreMissingFile } from "../../../support/errors/failure.ts";

const KINDS = ["data", "index", "keys", "locks", "snapshots"];
/** Requests come from the cluster, so nothing but restic's own names may reach the file system. */
const PATH = new RegExp(`^/(${KINDS.join("|")})/([0-9a-f]{64})?$`);
const UPLOADS = "uploads";
const BUFFER_BYTES = 1024 * 1024;

/** Runs what adds or deletes a file of the repository. */
type Change = (work: () => Promise<void>) => Promise<void>;

/**
 * Serves a repository's folder on one HTTP/2 connection. Source: restic's references, "REST Backend".
 * @param onFailure gets errors of the file system, which restic would retry for minutes
 * @returns a function that refuses further changes, and removes the locks that restic can then no longer use or remove
 */
export function serveFolder(
  folder: string,
  connection: Duplex,
  onFailure: (error: Error) => void,
): () => Promise<void> {
  const locks = new Set<string>();
  const changes = new Set<Promise<void>>();
  let isStopped = false;
  const change: Change = async (work) => {
    if (isStopped) throw new Error("stopped");
    const done = work().finally(() => changes.delete(done));
    changes.add(done);
    await done;
  };
  const settings = { initialWindowSize: BUFFER_BYTES, maxFrameSize: BUFFER_BYTES };
  createServer({ settings, maxSessionMemory: 64 }, (request, response) => {
    if (request.method === "POST" && PATH.exec(request.url)?.[1] === "locks") locks.add(request.url);
    respond(folder, change, request, response).catch((error: NodeJS.ErrnoException) => {
      const isMissing = error.code === "ENOENT" && request.method !== "POST";
      if (!isMissing && error.syscall !== undefined) onFailure(error);
      if (response.headersSent) response.destroy();
      else response.writeHead(isMissing ? 404 : 500).end();
    });
  })
    .on("session", (session) => session.setLocalWindowSize(8 * BUFFER_BYTES))
    .emit("connection", connection);
  return async (): Promise<void> => {
    isStopped = true;
    await Promise.allSettled(changes);
    await Promise.allSettled([...locks].map((lock) => rm(join(folder, lock))));
  };
}

/** Removes the partial files that a killed backup left. */
export async function removePartialUploads(folder: string): Promise<void> {
  await rm(join(folder, UPLOADS), { recursive: true, force: true });
}

async function respond(
  folder: string,
  change: Change,
  request: Http2ServerRequest,
  response: Http2ServerResponse,
): Promise<void> {
  const { method, url } = request;
  const [, kind = "", id = ""] = PATH.exec(url) ?? [];
  const path =
    url === "/config" ? join(folder, url) : join(folder, kind, kind === "data" ? id.slice(0, 2) : "", id);
  const isFile = url === "/config" || id !== "";
  if (method === "POST" && url === "/?create=true") {
    for (const name of KINDS) await makeFolder(join(folder, name));
  } else if (method === "GET" && kind !== "" && !isFile) {
    const files = await listFiles(path);
    response.setHeader("content-type", "application/vnd.x.restic.rest.v2");
    response.write(JSON.stringify(files));
  } else if (!isFile) response.writeHead(404);
  else if (method === "HEAD") response.setHeader("content-length", (await stat(path)).size);
  else if (method === "POST") await receiveFile(request, path, join(folder, UPLOADS, randomUUID()), change);
  else if (method === "DELETE") await change(() => rm(path));
  else await sendFile(path, request.headers.range, response);
  response.end();
}

async function listFiles(folder: string): Promise<readonly { name: string; size: number }[]> {
  const files = [];
  for (const path of (await readdir(folder, { recursive: true }).catch(ignoreMissingFile)) ?? []) {
    const name = basename(path);
    const found = /^[0-9a-f]{64}$/.test(name)
      ? await stat(join(folder, path)).catch(ignoreMissingFile)
      : undefined;
    if (found !== undefined) files.push({ name, size: found.size });
  }
  return files;
}

async function sendFile(
  path: string,
  range: string | undefined,
  response: Http2ServerResponse,
): Promise<void> {
  const file = await open(path);
  try {
    const { size } = await file.stat();
    const [, first = 0, last = Infinity] = /^bytes=(\d+)-(\d+)?$/.exec(range ?? "") ?? [];
    const [start, end] = [Number(first), Math.min(Number(last), size - 1)];
    if (start > end) return void response.writeHead(416);
    response.writeHead(range === undefined ? 200 : 206, { "content-length": end - start + 1 });
    await pipeline(file.createReadStream({ start, end, highWaterMark: BUFFER_BYTES }), response);
  } finally {
    await file.close();
  }
}

/** The file gets its name only when it is complete and on the disk. Each name but `config` is the content's hash. */
async function receiveFile(
  request: Http2ServerRequest,
  path: string,
  temporary: string,
  change: Change,
): Promise<void> {
  await makeFolder(dirname(temporary));
  try {
    const hash = createHash("sha256");
    const file = createWriteStream(temporary, { mode: 0o600, highWaterMark: BUFFER_BYTES });
    await pipeline(
      request.on("data", (chunk) => hash.update(chunk)),
      file,
    );
    const isComplete = file.bytesWritten === Number(request.headers["content-length"]);
    if (!isComplete || !["config", hash.digest("hex")].includes(basename(path)))
      throw new Error("incomplete upload");
    await sync(temporary);
    await makeFolder(dirname(path));
    await change(() => rename(temporary, path));
    await sync(dirname(path));
  } finally {
    await rm(temporary, { force: true });
  }
}

async function makeFolder(folder: string): Promise<void> {
  if ((await mkdir(folder, { recursive: true, mode: 0o700 })) !== undefined) await sync(dirname(folder));
}

async function sync(path: string): Promise<void> {
  const file = await open(path);
  try {
    await file.sync().catch((error: NodeJS.ErrnoException) => {
      // Some network file systems cannot sync a folder.
      if (error.code !== "EINVAL" && error.code !== "ENOTSUP") throw error;
    });
  } finally {
    await file.close();
  }
}
