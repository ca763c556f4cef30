import { randomUUID } from "node:crypto";
import { posix } from "node:path";
import pMap from "p-map";
import type { FileEntryWithStats, SFTPWrapper, Stats } from "ssh2";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { type BackupStorage, type ByteRange, FULL_HINT, type SftpLocation } from "../storage.ts";
import type { SftpServer, SshConnection } from "./connection.ts";
import { openSession, relayRequests } from "./relay.ts";

type Session = SshConnection & { readonly sftp: SFTPWrapper };

/** Source: draft-ietf-secsh-filexfer-02. It has no status for a full disk. */
const STATUS = { end: 1, noSuchFile: 2, failure: 4 } as const;
/** Every server accepts requests of this size. */
const CHUNK_BYTES = 32 * 1024;
const PARALLEL_CHUNKS = 64;
const IDLE_TIMEOUT_MS = 2_000;
/** An upload gets its name only when it is complete. One that has not grown for an hour was interrupted. */
const [UPLOAD_PREFIX, ABANDONED_AFTER_MS] = [".castle-upload-", 3_600_000];

type ServerError = Error & { readonly code?: unknown };

/** A folder on an SFTP server, made with mode 0700 by the first write; files of mode 0600. */
export function createSftpStorage(server: SftpServer, node: SftpLocation["node"] = "node"): BackupStorage {
  const { address } = server;
  const locate = (name: string) => posix.join(address.path, name);
  const connect = async (idleTimeout?: number) =>
    (await import("./connection.ts")).connectSsh(server, idleTimeout);
  let [current, isSwept]: [Promise<Session> | undefined, boolean] = [undefined, false];
  const open = async () => {
    const connection = await connect(IDLE_TIMEOUT_MS);
    const sftp = await openSession<SFTPWrapper>(connection, (done) => connection.client.sftp(done));
    connection.ended.addEventListener("abort", () => (current = undefined));
    return { ...connection, sftp };
  };
  const use = async <T>(verb: "read" | "written", work: (session: Session) => Promise<T>): Promise<T> => {
    current ??= open().catch((error: unknown) => {
      current = undefined;
      throw error;
    });
    const session = await current;
    if (verb === "written" && !isSwept) {
      isSwept = true;
      await removeAbandoned(session, address.path).catch(() => undefined);
    }
    return work(session).catch((cause: ServerError) => {
      if (cause instanceof CastleError) throw cause;
      const isFull = verb === "written" && cause.code === STATUS.failure;
      throw new CastleError("backup/place", {
        message: `${address.url} cannot be ${verb}: ${isFull ? "the server reports a failure, as it does if its disk or the account's quota is full" : cause.message}`,
        hint: isFull
          ? FULL_HINT
          : `check the permissions of ${address.user}. Write PATH as sftp shows it to that account: a chroot hides its start`,
        cause,
      });
    });
  };
  const relay: SftpLocation["relay"] = (restic, onFailure) => {
    let isStopped = false;
    const connecting = connect();
    const report = (error: unknown) => !isStopped && !server.signal.aborted && onFailure(error);
    void connecting
      .then((connection) => {
        connection.ended.addEventListener("abort", () => report(connection.ended.reason));
        return relayRequests(connection, restic);
      })
      .catch(report);
    return () => {
      isStopped = true;
      connecting.then(({ close }) => close()).catch(() => undefined);
    };
  };
  const measureFreeBytes = () =>
    use("read", async ({ sftp, request }) => {
      type Space = { readonly f_bavail: number; readonly f_frsize: number };
      const space = await request<Space>((done) => sftp.ext_openssh_statvfs(address.path, done)).catch(
        ignoreUnsupported,
      );
      return space && space.f_bavail * space.f_frsize;
    });
  return {
    description: address.url,
    location: { sftp: { address, node, relay, measureFreeBytes } },
    list: async (subfolder = "") =>
      (await use("read", (session) => listFolder(session, locate(subfolder))))
        .filter(({ filename, attrs }) => !attrs.isDirectory() && !filename.startsWith(UPLOAD_PREFIX))
        .map(({ filename, attrs }) => ({ name: filename, bytes: attrs.size, modified: attrs.mtime * 1000 })),
    read: (name, range) => use("read", (session) => download(session, locate(name), range)),
    write: (name, content) =>
      use("written", (session) =>
        upload(session, content, locate(UPLOAD_PREFIX + randomUUID()), locate(name)),
      ),
    remove: (name) => use("written", (session) => unlink(session, locate(name))),
  };
}

function ignoreMissing(error: ServerError): undefined {
  if (error.code !== STATUS.noSuchFile) throw error;
}

/** ssh2 throws an error without a status if the server lacks one of OpenSSH's extensions. */
function ignoreUnsupported(error: ServerError): undefined {
  if (error.code !== undefined) throw error;
}

/** Given a path, ssh2 would make one request of all the round trips, which each bring about 100 names. */
async function listFolder({ sftp, request }: Session, path: string): Promise<readonly FileEntryWithStats[]> {
  const folder = await request<Buffer>((done) => sftp.opendir(path, done)).catch(ignoreMissing);
  if (folder === undefined) return [];
  const entries: FileEntryWithStats[] = [];
  try {
    for (;;) entries.push(...(await request<FileEntryWithStats[]>((done) => sftp.readdir(folder, done))));
  } catch (error) {
    if (error instanceof Error && "code" in error && error.code === STATUS.end) return entries;
    throw error;
  } finally {
    await request((done) => sftp.close(folder, done));
  }
}

function unlink({ sftp, request }: Session, path: string): Promise<void> {
  return request((done) => sftp.unlink(path, done)).catch(ignoreMissing);
}

async function removeAbandoned(session: Session, folder: string): Promise<void> {
  for (const { filename, attrs } of await listFolder(session, folder))
    if (filename.startsWith(UPLOAD_PREFIX) && Date.now() - attrs.mtime * 1000 > ABANDONED_AFTER_MS)
      await unlink(session, posix.join(folder, filename));
}

function forEachChunk(bytes: number, work: (start: number, end: number) => Promise<unknown>) {
  const starts = Array.from({ length: Math.ceil(bytes / CHUNK_BYTES) }, (_, index) => index * CHUNK_BYTES);
  return pMap(starts, (start) => work(start, Math.min(start + CHUNK_BYTES, bytes)), {
    concurrency: PARALLEL_CHUNKS,
  });
}

async function download(
  { sftp, request }: Session,
  path: string,
  range?: ByteRange,
): Promise<Buffer | undefined> {
  const file = await request<Buffer>((done) => sftp.open(path, "r", done)).catch(ignoreMissing);
  if (file === undefined) return undefined;
  try {
    const { size } = await request<Stats>((done) => sftp.fstat(file, done));
    const { start: offset = 0, end: last = size } = range ?? {};
    const content = Buffer.alloc(Math.max(0, Math.min(last + 1, size) - offset));
    await forEachChunk(content.length, async (start, end) => {
      for (let at = start; at < end; ) {
        const bytes = await request<number>((done) =>
          sftp.read(file, content, at, end - at, offset + at, done),
        );
        if (bytes === 0) throw new Error(`${path} became shorter while it was read`);
        at += bytes;
      }
    });
    return content;
  } finally {
    await request((done) => sftp.close(file, done));
  }
}

async function upload(session: Session, bytes: Uint8Array, temporary: string, path: string): Promise<void> {
  const { sftp, request } = session;
  const content = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  await makeFolder(session, posix.dirname(path));
  const file = await request<Buffer>((done) => sftp.open(temporary, "wx", { mode: 0o600 }, done));
  try {
    try {
      await forEachChunk(content.length, (start, end) =>
        request((done) =>
          sftp.write(file, content, start, end - start, start, (error) => done(error, undefined)),
        ),
      );
      await request((done) => sftp.ext_openssh_fsync(file, done)).catch(ignoreUnsupported);
    } finally {
      await request((done) => sftp.close(file, done));
    }
    // SFTP's own rename does not replace a file.
    await request((done) => sftp.ext_openssh_rename(temporary, path, done)).catch(
      async (error: ServerError) => {
        ignoreUnsupported(error);
        await unlink(session, path);
        await request((done) => sftp.rename(temporary, path, done));
      },
    );
  } catch (error) {
    await unlink(session, temporary).catch(() => undefined);
    throw error;
  }
}

async function makeFolder(session: Session, path: string): Promise<void> {
  const { sftp, request } = session;
  const find = () => request<Stats>((done) => sftp.stat(path, done)).catch(ignoreMissing);
  if (path === posix.dirname(path) || (await find()) !== undefined) return;
  await makeFolder(session, posix.dirname(path));
  // Another write may have just made it.
  await request((done) => sftp.mkdir(path, { mode: 0o700 }, done)).catch(async (error: unknown) => {
    if ((await find()) === undefined) throw error;
  });
}
