/* Finds what has changed in a folder since it was listed. Paths are bytes as Latin-1 text. */
import { closeSync, constants, fstatSync, lstatSync, openSync, readdirSync, type Stats } from "node:fs";
import type { Totals } from "../../../../cluster/backup/volumes/point-in-time/protocol.ts";

export interface Volume {
  readonly root: string;
  readonly excluded: readonly string[];
  readonly isShare: boolean;
}

interface ListedFolder {
  readonly signature: string;
  readonly entries: ReadonlyMap<string, Listed>;
}

/** Anything but a folder is only its signature, because a volume may have millions of files. */
export type Listed = ListedFolder | string;

export interface Change {
  readonly path: string;
  readonly stats: Stats;
  /** What was at this path when the volume was listed. */
  readonly listed: Listed | undefined;
  readonly kept: readonly string[];
  readonly changed: ReadonlyMap<string, Change>;
}

/** The entries to look at in a folder, besides new ones. */
export interface Scope {
  readonly changed: ReadonlyMap<string, Scope>;
}

/** Entries of a folder that were outside the scope. */
export interface Skipped {
  readonly path: string;
  readonly listed: ListedFolder;
  readonly names: readonly string[];
}

export const NOTHING: Scope = { changed: new Map() };
const NO_FOLDER: ListedFolder = { signature: "", entries: new Map() };
const GONE = "gone";

/** Never follows a link, or waits for the other end of a pipe. */
const READ_FLAGS = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK;

export function toBytes(path: string): Buffer {
  return Buffer.from(path, "latin1");
}

/** Undefined if the application has deleted or replaced the entry that the work needs. */
export function unlessGone<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch (error) {
    const code = error instanceof Error && "code" in error ? String(error.code) : "";
    if (["ENOENT", "ENOTDIR", "ELOOP", "ESTALE", "ENXIO"].includes(code)) return undefined;
    throw error;
  }
}

/** Undefined if the entry is gone. */
export function withOpen<T>(path: string, work: (file: number) => T): T | undefined {
  const file = unlessGone(() => openSync(toBytes(path), READ_FLAGS));
  if (file === undefined) return undefined;
  try {
    return work(file);
  } finally {
    closeSync(file);
  }
}

/** Undefined also for a socket, which no backup has. */
function readStats(path: string, asksServer: boolean): Stats | undefined {
  const stats = unlessGone(() => lstatSync(toBytes(path)));
  if (stats?.isSocket() === true) return undefined;
  if (!asksServer || (stats?.isFile() !== true && stats?.isDirectory() !== true)) return stats;
  // An NFS client answers from its cache for up to a minute, but asks the server when a file is opened.
  return withOpen(path, (file) => fstatSync(file));
}

function readNames({ root, excluded }: Volume, path: string): readonly string[] {
  const names = unlessGone(() => readdirSync(toBytes(path), "latin1")) ?? [];
  return path === root ? names.filter((name) => !excluded.includes(name)) : names;
}

/** Begins with the size of a regular file, which `sumListed` reads. */
function sign(stats: Stats): string {
  return [stats.isFile() ? stats.size : "", stats.ino, stats.mtimeMs, stats.ctimeMs].join();
}

/** Undefined if nothing is at the path. @param onFile sees everything but folders */
export function listFiles(
  volume: Volume,
  onFile?: (stats: Stats, path: string) => void,
  path = volume.root,
): Listed | undefined {
  // An outdated answer only makes a file count as changed.
  const stats = readStats(path, false);
  if (stats === undefined) return undefined;
  if (!stats.isDirectory()) {
    onFile?.(stats, path);
    return sign(stats);
  }
  const entries = new Map<string, Listed>();
  for (const name of readNames(volume, path)) {
    const entry = listFiles(volume, onFile, `${path}/${name}`);
    if (entry !== undefined) entries.set(name, entry);
  }
  return { signature: sign(stats), entries };
}

interface Search {
  readonly volume: Volume;
  readonly skipped: Skipped[];
}

export interface Comparison {
  /** Undefined: nothing in the scope has changed. */
  readonly root: Change | undefined;
  readonly skipped: readonly Skipped[];
}

/** @param scope undefined for the whole volume */
export function findChanges(volume: Volume, listed: Listed, scope?: Scope): Comparison {
  const search = { volume, skipped: [] };
  const root = findChange(search, volume.root, listed, scope);
  if (root === GONE) throw new Error("its folder was deleted");
  return { root, skipped: search.skipped };
}

function findChange(
  search: Search,
  path: string,
  listed: Listed | undefined,
  scope?: Scope,
): Change | typeof GONE | undefined {
  const stats = readStats(path, search.volume.isShare);
  if (stats === undefined) return GONE;
  if (!stats.isDirectory())
    return sign(stats) === listed ? undefined : { path, stats, listed, kept: [], changed: new Map() };
  const folder = typeof listed === "object" ? listed : NO_FOLDER;
  const [kept, skipped, changed] = [new Array<string>(), new Array<string>(), new Map<string, Change>()];
  for (const name of readNames(search.volume, path)) {
    const entry = folder.entries.get(name);
    const isSkipped = scope !== undefined && entry !== undefined && !scope.changed.has(name);
    if (isSkipped) skipped.push(name);
    const change = isSkipped
      ? undefined
      : findChange(search, `${path}/${name}`, entry, scope?.changed.get(name));
    if (change === undefined) kept.push(name);
    else if (change !== GONE) changed.set(name, change);
  }
  if (skipped.length > 0) search.skipped.push({ path, listed: folder, names: skipped });
  const isSame =
    sign(stats) === folder.signature && changed.size === 0 && kept.length === folder.entries.size;
  return isSame ? undefined : { path, stats, listed, kept, changed };
}

export function isUnchanged(volume: Volume, { path, listed, names }: Skipped): boolean {
  const search = { volume, skipped: [] };
  return names.every((name) => findChange(search, `${path}/${name}`, listed.entries.get(name)) === undefined);
}

export function isSameChange(one: Change | undefined, other: Change | undefined): boolean {
  if (one === undefined || other === undefined) return one === other;
  return (
    sign(one.stats) === sign(other.stats) &&
    one.kept.length === other.kept.length &&
    one.changed.size === other.changed.size &&
    [...one.changed].every(([name, change]) => isSameChange(change, other.changed.get(name)))
  );
}

/** The changed entries of every kind, each folder before those in it. */
export function* listChanges(change: Change | undefined): Generator<Change> {
  if (change === undefined) return;
  yield change;
  for (const entry of change.changed.values()) yield* listChanges(entry);
}

/** Counts the whole volume as it is with the change. */
export function sumFiles(listed: Listed, root: Change | undefined): Totals {
  const totals = { files: 0, bytes: 0 };
  const add = (bytes: number) =>
    Object.assign(totals, { files: totals.files + 1, bytes: totals.bytes + bytes });
  const sumListed = (entry: Listed | undefined) => {
    if (typeof entry === "object") entry.entries.forEach(sumListed);
    else if (entry?.startsWith(",") === false) add(Number.parseInt(entry, 10));
  };
  if (root === undefined) sumListed(listed);
  for (const { stats, kept, listed: folder } of listChanges(root)) {
    if (stats.isFile()) add(stats.size);
    if (typeof folder === "object") for (const name of kept) sumListed(folder.entries.get(name));
  }
  return totals;
}
