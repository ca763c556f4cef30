/* Keeps the content of files while their application goes on writing them. */
import {
  closeSync,
  constants,
  copyFileSync,
  fchmodSync,
  fdatasyncSync,
  fstatSync,
  ftruncateSync,
  mkdirSync,
  openSync,
  readlinkSync,
  rmSync,
  statfsSync,
} from "node:fs";
import { formatBytes } from "../../../../support/format.ts";
import { MIB } from "../../../../support/units.ts";
import { type Change, READ_FLAGS, toBytes, unlessGone } from "./changes.ts";

/** Each clone needs a restic of its own, and a smaller file is copied in a moment. */
const MIN_CLONE_BYTES = 64 * MIB;
/** Creates a file without a name: the application never sees it, and it is deleted when this process ends. */
const O_TMPFILE = 0o20000000 | constants.O_DIRECTORY;
/** The kubelet evicts pods once less than 15% of the node's disk is free. */
const RESERVED_SHARE = 0.16;
const SPACE_INTERVAL_MS = 100;
const COPIES = "copies";

/** This process, as others on the node find it. */
const SELF = `/proc/${readlinkSync("/proc/self")}`;

function withFile<T>({ path }: Change, work: (file: number) => T): T | undefined {
  const file = unlessGone(() => openSync(toBytes(path), READ_FLAGS));
  if (file === undefined) return undefined;
  try {
    return fstatSync(file).isFile() ? work(file) : undefined;
  } finally {
    closeSync(file);
  }
}

/** Afterward, the next write to a mapped page of these files changes their time again. */
export function flushFiles(files: readonly Change[]): void {
  for (const file of files) withFile(file, fdatasyncSync);
}

/** Changes nothing but their ctime, which makes restic read them again. */
export function touchFiles(files: readonly Change[]): void {
  for (const file of files) withFile(file, (opened) => fchmodSync(opened, fstatSync(opened).mode));
}

function measureFree(path: string): { readonly free: number; readonly size: number } {
  const { bavail, blocks, bsize } = statfsSync(path);
  return { free: bavail * bsize, size: blocks * bsize };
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

  /** Leaves out a file that has vanished. @throws Error if the node lacks the space */
  add(files: readonly Change[]): void {
    const rest = files.filter((file) => file.stats.size < MIN_CLONE_BYTES || !this.#clone(file));
    const bytes = rest.reduce((sum, { stats }) => sum + stats.size, 0);
    const { free, size } = measureFree(".");
    if (bytes > Math.max(0, free - size * RESERVED_SHARE))
      throw new Error(`its node's system disk has no room for the ${formatBytes(bytes)} that have changed`);
    mkdirSync(COPIES, { recursive: true });
    for (const [index, file] of rest.entries()) {
      withFile(file, (source) => {
        copyFileSync(`${SELF}/fd/${source}`, `${COPIES}/${index}`);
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
