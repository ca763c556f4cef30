/* Keeps the content of files while their application goes on writing them. */
import { spawnSync } from "node:child_process";
import {
  closeSync,
  constants,
  copyFileSync,
  fdatasyncSync,
  fstatSync,
  ftruncateSync,
  mkdirSync,
  openSync,
  readlinkSync,
  readSync,
  rmSync,
  statfsSync,
  writeFileSync,
} from "node:fs";
import { formatBytes } from "../../../../support/format.ts";
import { MIB } from "../../../../support/units.ts";
import { type Change, toBytes, withOpen } from "./changes.ts";

/** Each clone needs a restic of its own, and a smaller file is copied in a moment. */
const MIN_CLONE_BYTES = 64 * MIB;
/** Creates a file without a name: the application never sees it, and it is deleted when this process ends. */
const O_TMPFILE = 0o20000000 | constants.O_DIRECTORY;
/** The kubelet evicts pods once less than 15% of the node's disk is free. */
const RESERVED_SHARE = 0.16;
const SPACE_INTERVAL_MS = 100;
const COPIES = "copies";
const BUFFER = Buffer.allocUnsafe(MIB);

/** This process, as others on the node find it. */
const SELF = `/proc/${readlinkSync("/proc/self")}`;

function withFile({ path }: Change, work: (file: number) => void): void {
  withOpen(path, (file) => fstatSync(file).isFile() && work(file));
}

/** Afterward, the next write to a mapped page of these files changes their time again. */
export function flushFiles(files: readonly Change[]): void {
  for (const file of files) withFile(file, fdatasyncSync);
}

/**
 * Makes restic read them again next time. It may have read one between two writes to the same mapped page, of which the
 * second changes no time. Setting the access time changes the ctime, and nothing that a backup stores.
 */
export function touchFiles(files: readonly Change[]): void {
  const input = toBytes(files.map(({ path }) => `${path}\0`).join(""));
  spawnSync("xargs", ["-0r", "touch", "-ach"], { input, stdio: ["pipe", "ignore", "ignore"] });
}

function measureFree(path: string): { readonly free: number; readonly size: number } {
  const { bavail, blocks, bsize } = statfsSync(path);
  return { free: bavail * bsize, size: blocks * bsize };
}

export function sumSizes(files: readonly Change[]): number {
  return files.reduce((sum, { stats }) => sum + stats.size, 0);
}

/** Returns a function that counts the copied bytes. It checks the room each time, because other watchers copy too. */
function limitCopy(total: number, timeoutMs: number): (bytes: number) => void {
  const start = performance.now();
  let done = 0;
  const onProgress = (bytes: number) => {
    done += bytes;
    const { free, size } = measureFree(".");
    if (total - done > Math.max(0, free - size * RESERVED_SHARE))
      throw new Error(`its node's system disk has no room for the ${formatBytes(total)} that have changed`);
    // After a fifth of the time, the speed so far shows whether the rest can be copied.
    const elapsed = performance.now() - start;
    if (elapsed > timeoutMs / 5 && elapsed * total > timeoutMs * done)
      throw new Error(`copying the ${formatBytes(total)} that have changed would take too long`);
  };
  onProgress(0);
  return onProgress;
}

/** `copyFileSync` cannot be limited, and never returns if the file shrinks meanwhile. */
function copyContent(source: number, size: number, path: string, onProgress: (bytes: number) => void): void {
  const copy = openSync(path, "wx", 0o600);
  try {
    for (let left = size; left > 0; ) {
      const bytes = readSync(source, BUFFER, 0, Math.min(left, BUFFER.length), null);
      if (bytes === 0) return;
      writeFileSync(copy, BUFFER.subarray(0, bytes));
      onProgress(bytes);
      left -= bytes;
    }
  } finally {
    closeSync(copy);
  }
}

/** Clones in the volume's file system if that has them, as XFS does, and otherwise copies in the working directory. */
export class SetAside {
  readonly #root: string;
  readonly #contents = new Map<Change, string>();
  readonly #clones: number[] = [];
  #guard: NodeJS.Timeout | undefined;

  constructor(root: string) {
    this.#root = root;
  }

  /** The folder of copies, unless it is empty. */
  get copies(): string | undefined {
    return this.#contents.size > this.#clones.length ? `${SELF}/cwd/${COPIES}` : undefined;
  }

  get clones(): readonly string[] {
    return this.#clones.map((clone) => `${SELF}/fd/${clone}`);
  }

  findContent(file: Change): string | undefined {
    return this.#contents.get(file);
  }

  /** Leaves out a file that has vanished. @throws Error if the node lacks the space, or copying takes too long */
  add(files: readonly Change[], timeoutMs: number): void {
    const rest = files.filter((file) => file.stats.size < MIN_CLONE_BYTES || !this.#clone(file));
    const onProgress = limitCopy(sumSizes(rest), timeoutMs);
    mkdirSync(COPIES, { recursive: true });
    for (const [index, file] of rest.entries()) {
      withFile(file, (source) => {
        copyContent(source, file.stats.size, `${COPIES}/${index}`, onProgress);
        this.#contents.set(file, String(index));
      });
    }
    if (this.#clones.length > 0) this.#guardSpace();
  }

  clear(): void {
    clearInterval(this.#guard);
    for (const clone of this.#clones.splice(0)) closeSync(clone);
    this.#contents.clear();
    rmSync(COPIES, { recursive: true, force: true });
  }

  /** @returns false if the file system cannot clone, or is read-only */
  #clone(file: Change): boolean {
    let clone: number | undefined;
    try {
      clone = openSync(this.#root, O_TMPFILE | constants.O_RDWR, 0o600);
      const path = `${SELF}/fd/${clone}`;
      withFile(file, (source) =>
        copyFileSync(`${SELF}/fd/${source}`, path, constants.COPYFILE_FICLONE_FORCE),
      );
      this.#clones.push(clone);
      this.#contents.set(file, path);
      return true;
    } catch {
      if (clone !== undefined) closeSync(clone);
      return false;
    }
  }

  /** A clone takes space as the application overwrites the original. The clones are given up once half of the free space is gone. */
  #guardSpace(): void {
    const floor = measureFree(this.#root).free / 2;
    const check = () => {
      if (measureFree(this.#root).free >= floor) return;
      // restic may have one open.
      for (const clone of this.#clones) ftruncateSync(clone);
      throw new Error("keeping the state of that moment would have filled the volume");
    };
    this.#guard = setInterval(check, SPACE_INTERVAL_MS).unref();
  }
}
