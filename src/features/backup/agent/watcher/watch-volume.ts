import { execFileSync } from "node:child_process";
import { lstatSync, readlinkSync, statfsSync, type Stats, statSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import type {
  ChangedEntry,
  Reply,
  RequestOptions,
} from "../../../../cluster/backup/volumes/point-in-time/protocol.ts";
import {
  type Change,
  type Comparison,
  findChanges,
  isSameChange,
  isUnchanged,
  type Listed,
  listChanges,
  listFiles,
  NOTHING,
  type Scope,
  sumFiles,
  toBytes,
  unlessGone,
  type Volume,
} from "./changes.ts";
import { flushFiles, SetAside, sumSizes, touchFiles } from "./set-aside.ts";

/** Two writes within one tick of a file system's clock have the same time. */
const TICKS_MS = { fine: 20, wholeSeconds: 2_000 };
/** A file that has not been written for this long is probably finished. */
const SETTLED_AFTER_MS = 10_000;

/** From statfs(2). */
const SMB_TYPES = new Set([0xff534d42, 0xfe534d42]);

/** Serves the requests of protocol.ts for one volume. */
export class WatchedVolume {
  readonly #setAside: SetAside;
  #volume: Volume;
  #listed: Listed = "";
  /** What `compare` has found. */
  #compared: Change | undefined;
  #scope: Scope | undefined;
  #captured: Comparison = { root: undefined, skipped: [] };
  #described: ChangedEntry | undefined;

  constructor(root: string) {
    this.#volume = { root, excluded: [], isShare: false };
    this.#setAside = new SetAside(root);
  }

  /** A write to a mapped page changes its file's time only if the page was clean, so all are flushed after the listing. */
  async begin({ excluded = [], nested = [], isShare = false }: RequestOptions): Promise<Reply<"begin">> {
    this.#volume = { ...this.#volume, excluded, isShare };
    this.#compared = undefined;
    const others = nested.map((folder) => `${this.#volume.root}/${Buffer.from(folder).toString("latin1")}/`);
    const times: number[] = [];
    const noteBirth = ({ birthtimeMs }: Stats, path: string) => {
      if (!others.some((folder) => path.startsWith(folder))) times.push(birthtimeMs);
    };
    const folder = Math.floor(statSync(this.#volume.root).birthtimeMs);
    this.#listed = listFiles(this.#volume, noteBirth) ?? "";
    const sorted = Float64Array.from(times, Math.floor).sort();
    const births = { folder, oldest: sorted[0], tenthOldest: sorted[9], youngest: sorted.at(-1) };
    await this.#waitForTick();
    execFileSync("sync", ["-f", this.#volume.root]);
    const isSmb = SMB_TYPES.has(statfsSync(this.#volume.root).type >>> 0);
    // A file system without these times reports 0, and a file server may make them up.
    return { isSmb, births: isShare || births.folder === 0 ? undefined : births };
  }

  compare(): Reply<"compare"> {
    this.#setAside.clear();
    const start = performance.now();
    const { root } = findChanges(this.#volume, this.#listed);
    const walkMs = performance.now() - start;
    if (this.#compared === undefined && !this.#volume.isShare) touchFiles(selectFiles(root));
    this.#compared = root;
    const settled = selectFiles(root).filter(({ stats }) => Date.now() - stats.ctimeMs > SETTLED_AFTER_MS);
    return {
      isSame: root === undefined,
      walkMs,
      settled: { files: settled.length, bytes: sumSizes(settled) },
    };
  }

  async capture({
    isWide = false,
    hasWriters = false,
    timeoutMs = 0,
  }: RequestOptions): Promise<Reply<"capture">> {
    this.#scope = isWide ? undefined : (this.#compared ?? NOTHING);
    this.#captured = findChanges(this.#volume, this.#listed, this.#scope);
    const { root } = this.#captured;
    const files = selectFiles(root);
    // From here on, any further write changes a time, which `confirm` then sees.
    if (hasWriters && root !== undefined) {
      await this.#waitForTick();
      flushFiles(files);
    }
    const start = performance.now();
    this.#setAside.add(files, timeoutMs);
    this.#described = root && this.#describeEntry("", root);
    return { copyMs: performance.now() - start };
  }

  confirm(): Reply<"confirm"> {
    const { root } = findChanges(this.#volume, this.#listed, this.#scope);
    return { isSame: isSameChange(this.#captured.root, root) };
  }

  verify(): Reply<"verify"> {
    return { isSame: this.#captured.skipped.every((skipped) => isUnchanged(this.#volume, skipped)) };
  }

  describe(): Reply<"describe"> {
    const { copies, clones } = this.#setAside;
    const totals = sumFiles(this.#listed, this.#captured.root);
    return { root: this.#described, totals, copies, clones: [...clones] };
  }

  /** Undefined if it has vanished, which `confirm` notices. */
  #describeEntry(name: string, change: Change): ChangedEntry | undefined {
    const path = toBytes(change.path);
    const stats = unlessGone(() => lstatSync(path, { bigint: true }));
    if (stats === undefined) return undefined;
    return {
      name,
      mode: Number(stats.mode),
      uid: Number(stats.uid),
      gid: Number(stats.gid),
      links: Number(stats.nlink),
      size: Number(stats.size),
      mtimeNs: String(stats.mtimeNs),
      inode: String(stats.ino),
      device: String(stats.dev),
      rdev: String(stats.rdev),
      target: stats.isSymbolicLink() ? unlessGone(() => readlinkSync(path, "latin1")) : undefined,
      content: this.#setAside.findContent(change),
      kept: [...change.kept],
      changed: [...change.changed].flatMap(([name, entry]) => this.#describeEntry(name, entry) ?? []),
    };
  }

  #waitForTick(): Promise<void> {
    const { ctimeMs } = lstatSync(this.#volume.root);
    return delay(ctimeMs % 1000 === 0 ? TICKS_MS.wholeSeconds : TICKS_MS.fine);
  }
}

function selectFiles(root: Change | undefined): readonly Change[] {
  return [...listChanges(root)].filter(({ stats }) => stats.isFile());
}
