import { blobId } from "./blob-id.ts";
import { commitToTip, type Outcome, type Plan } from "./commit-to-tip.ts";
import { type FolderRecord, parseRecord, RECORD_FILE, renderRecord } from "./folder-record.ts";
import type { FileChanges, Repository, Tip } from "./repository.ts";
import { isFile, type TreeEntry } from "./tree-entry.ts";

export interface GeneratedFolder {
  /** From the root of the repository, no slash at either end: clusters/fortress/castle. castle's own, all of it. */
  readonly path: string;
  /** The complete content of the folder, by relative path. */
  readonly files: ReadonlyMap<string, Uint8Array>;
  /** Parts of these files that keep their current content in the repository, such as a site's released image. */
  readonly preserved?: PreservedParts;
  /** Files to create if they are missing, by their path in the repository. castle never changes them afterward. */
  readonly scaffolds: ReadonlyMap<string, Uint8Array>;
  /** Folders to move after gitops.path has changed. Ignored once castle has written to the new folder. */
  readonly renamed?: RenamedFolders;
  /** Throws if the folder must not be written into a repository with these files. */
  readonly check?: (paths: readonly string[]) => Promise<void>;
}

export interface PreservedParts {
  /** Whether a file of the folder has such parts. */
  readonly isIn: (path: string) => boolean;
  /** Returns the wanted content with the current parts inserted. */
  readonly put: (wanted: Uint8Array, there: Uint8Array) => Uint8Array;
}

export interface HandEdit {
  /** From the root of the repository. */
  readonly path: string;
  readonly change: "edited" | "added" | "removed";
}

/** The generated folder was changed by hand; nothing was written. */
export interface HandEditsFound {
  readonly kind: "handEdited";
  readonly edits: readonly HandEdit[];
  /** A diff from what castle wrote to the current content. */
  readonly diff: string;
}

export interface PublishOptions {
  readonly message: string;
  /** Write over hand edits, and remove what others put into the folder. */
  readonly overwrite: boolean;
}

/**
 * Brings the folder to the wanted content, on whatever tip the branch has, and touches nothing else.
 * @throws CastleError gitops/unreachable, gitops/credentials, gitops/path-taken …
 */
export async function publishFolder(
  repository: Repository,
  folder: GeneratedFolder,
  options: PublishOptions,
): Promise<Outcome | HandEditsFound> {
  return commitToTip(repository, (tip) => planFolder(repository, tip, { folder, options }));
}

/**
 * What `publishFolder` would do on this tip.
 * @throws CastleError gitops/failed
 */
export async function planFolder(
  repository: Repository,
  tip: Tip,
  wish: { readonly folder: GeneratedFolder; readonly options: PublishOptions },
): Promise<Plan<HandEditsFound>> {
  const { options } = wish;
  const present = await repository.entries(tip);
  const renamed = findMovedFiles(wish.folder, present);
  const old = new Set([...renamed.values()].map(({ path }) => path));
  // The tip as if its user had renamed the folders.
  const entries = [
    ...present.filter(({ path }) => !old.has(path)),
    ...[...renamed].map(([path, entry]) => ({ ...entry, path })),
  ];
  const prefix = `${wish.folder.path}/`;
  const inside = entries
    .filter(({ path }) => path.startsWith(prefix))
    .map((entry) => ({ ...entry, path: entry.path.slice(prefix.length) }));
  const folder = await withPreservedParts(repository, wish.folder, inside);
  const recordId = inside.find(({ path }) => path === RECORD_FILE)?.id;
  const text = recordId === undefined ? undefined : (await repository.contents([recordId])).get(recordId);
  const record = parseRecord(text?.toString("utf8"));
  const edits = findHandEdits(folder.files, inside, record);
  if (edits.length > 0 && !options.overwrite) {
    return { kind: "stop", answer: await diffHandEdits(repository, edits, { prefix, inside, record }) };
  }
  const there = new Set(entries.map(({ path }) => path));
  await folder.check?.([...there]);
  const files = new Map<string, Uint8Array | undefined>();
  const moved = await repository.contents([...renamed.values()].map(({ id }) => id));
  for (const [path, entry] of renamed) files.set(path, moved.get(entry.id)).set(entry.path, undefined);
  for (const [path, content] of folderChanges(folder.files, inside)) files.set(prefix + path, content);
  for (const [path, content] of folder.scaffolds) if (!there.has(path)) files.set(path, content);
  return files.size === 0
    ? { kind: "unchanged" }
    : { kind: "change", change: { files, message: options.message } };
}

/**
 * The files to move into a folder that castle has not written yet, by their new paths. If a new path exists already,
 * both files stay where they are.
 */
export function findMovedFiles(
  { path, renamed = new Map<string, string>() }: GeneratedFolder,
  present: readonly TreeEntry[],
): ReadonlyMap<string, TreeEntry> {
  const there = new Set(present.map((entry) => entry.path));
  if (there.has(`${path}/${RECORD_FILE}`)) return new Map();
  return new Map(
    [...renamed].flatMap(([from, to]) =>
      present
        .filter((entry) => isFile(entry) && entry.path.startsWith(`${from}/`))
        .map((entry) => [`${to}${entry.path.slice(from.length)}`, entry] as const)
        .filter(([target]) => !there.has(target)),
    ),
  );
}

async function withPreservedParts(
  repository: Repository,
  folder: GeneratedFolder,
  inside: readonly TreeEntry[],
): Promise<GeneratedFolder> {
  const { preserved, files } = folder;
  if (preserved === undefined) return folder;
  const concerned = inside.filter(
    (entry) => isFile(entry) && files.has(entry.path) && preserved.isIn(entry.path),
  );
  const contents = await repository.contents(concerned.map(({ id }) => id));
  const settled = new Map(files);
  for (const { path, id } of concerned) {
    const [wanted, there] = [files.get(path), contents.get(id)];
    if (wanted !== undefined && there !== undefined) settled.set(path, preserved.put(wanted, there));
  }
  return { ...folder, files: settled };
}

/**
 * Returns the manual edits: files that differ both from what castle last wrote and from what it would write now.
 * @param inside paths in the folder, including the record
 */
export function findHandEdits(
  wanted: ReadonlyMap<string, Uint8Array>,
  inside: readonly TreeEntry[],
  record: FolderRecord,
): readonly HandEdit[] {
  const there = new Map(
    inside.filter(({ path }) => path !== RECORD_FILE).map((entry) => [entry.path, entry]),
  );
  const edits: HandEdit[] = [];
  for (const [path, entry] of there) {
    const left = record.get(path);
    const content = wanted.get(path);
    const isOurs =
      isFile(entry) && (entry.id === left || (content !== undefined && entry.id === blobId(content)));
    if (!isOurs) edits.push({ path, change: left === undefined ? "added" : "edited" });
  }
  for (const path of record.keys()) {
    // A missing file is no edit if castle would remove it anyway.
    if (!there.has(path) && wanted.has(path)) edits.push({ path, change: "removed" });
  }
  return edits.toSorted((a, b) => (a.path < b.path ? -1 : 1));
}

function folderChanges(wanted: ReadonlyMap<string, Uint8Array>, inside: readonly TreeEntry[]): FileChanges {
  const all = new Map([...wanted, [RECORD_FILE, renderRecord(wanted)]]);
  const there = new Map(inside.map((entry) => [entry.path, entry]));
  const changes = new Map<string, Uint8Array | undefined>();
  for (const path of there.keys()) if (!all.has(path)) changes.set(path, undefined);
  for (const [path, content] of all) {
    const entry = there.get(path);
    if (entry?.id !== blobId(content) || !isFile(entry)) changes.set(path, content);
  }
  return changes;
}

interface FolderState {
  readonly prefix: string;
  readonly inside: readonly TreeEntry[];
  readonly record: FolderRecord;
}

async function diffHandEdits(
  repository: Repository,
  edits: readonly HandEdit[],
  { prefix, inside, record }: FolderState,
): Promise<HandEditsFound> {
  const edited = new Set(edits.map(({ path }) => path));
  const left = [...record].flatMap(([path, id]) =>
    edited.has(path) ? [{ path: prefix + path, mode: "100644", id }] : [],
  );
  // After a squashed history, the record may name objects that the repository lacks.
  const known = await repository.contents(left.map(({ id }) => id));
  const before = left.filter(({ id }) => known.has(id));
  const after = inside
    .filter(({ path }) => edited.has(path))
    .map((entry) => ({ ...entry, path: prefix + entry.path }));
  return {
    kind: "handEdited",
    edits: edits.map(({ path, change }) => ({ path: prefix + path, change })),
    diff: await repository.diff(before, after),
  };
}

/** Maps the old path of each folder to its new one, from the repository's root and without slashes at the ends. */
export type RenamedFolders = ReadonlyMap<string, string>;
