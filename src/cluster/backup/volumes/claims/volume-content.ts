import type { StoredCopy } from "../../files/copies.ts";
import type { VolumeRepository } from "../repository.ts";
import { isFileShare } from "../selection.ts";
import type { VolumeAccess } from "../stop-workloads.ts";
import { asUser, findShareUser, type Mounted, runOnVolume } from "./mounts.ts";
import { listNestedFolders, type NestedFolder } from "./overlap.ts";

/** The entries of a volume's top folder that are not the application's. */
export const RESERVED = [
  "lost+found",
  ".castle-incoming",
  ".castle-complete",
  ".castle-placing",
  ".castle-replaced",
];
/** A file server shows its snapshots in these, also in an empty share. */
const SERVER_FOLDERS = [".zfs", ".snapshot", "#snapshot", "#recycle", "@eaDir"];

export const BASE_BACKUP = "base.tar";

/** These list the folders of other claims that a swap leaves in place, such as ./a/b, and their parents: . and ./a. */
const [NESTED, PARENTS] = [".castle-incoming/.nested", ".castle-incoming/.parents"];
const OTHER_ENTRIES = [...RESERVED, ...SERVER_FOLDERS];

/**
 * A volume's top folder cannot be renamed, so its entries are swapped. The name of the folder with the new data shows
 * how far that has come, and `settle` continues from there. The folder of another claim may be a mount point or
 * belong to another user, so `move_around` swaps the other entries of each of its parents. `has_parent` follows no link.
 */
export const PRELUDE = `
cd "$VOLUME"
escape() { printf %s "$1" | sed 's/[][*?\\\\]/\\\\&/g'; }
entries() { from=$1; shift; find "$from" -mindepth 1 -maxdepth 1 ${OTHER_ENTRIES.map((name) => `! -name '${name}'`).join(" ")} "$@"; }
has_entries() { found=$(entries "$@") || exit; [ -n "$found" ]; }
find_except() {
  action=$1 top=$2; shift 2
  for skipped; do set -- "$@" -o -path "$top/$(escape "$skipped")"; shift; done
  find "$top" '(' ${OTHER_ENTRIES.map((name) => `-path './${name}'`).join(" -o ")} "$@" ')' -prune -o $action
}
has_files() { [ -n "$({ find_except '! -type d -print' "$@" || echo unknown; } | head -n 1)" ]; }
move() {
  source=$1 target=$2; shift 2
  [ $(id -u) = 0 ] || entries "$source" "$@" -type d ! -perm -200 -exec sh -c 'chmod u+w "$1" && mv "$1" "$0" && chmod u-w "$0/\${1##*/}"' "$target" {} ';'
  while has_entries "$source" "$@"; do entries "$source" "$@" -exec sh -c 'mv "$@" "$0"' "$target" {} +; done; sync -f .
}
for_parents() {
  if [ -f ${PARENTS} ]; then while IFS= read -r parent; do "$@"; done <${PARENTS}; else parent=.; "$@"; fi
}
has_parent() {
  [ -d "$1/$parent" ] || return 1
  actual=$(cd "$1/$parent" && pwd -P) && base=$(cd "$1" && pwd -P) || exit
  [ "$actual" = "$base\${parent#.}" ]
}
move_around() {
  old=$1 new=$2; set --
  has_parent "$old" || return 0
  for list in ${NESTED} ${PARENTS}; do
    [ ! -f $list ] || while IFS= read -r kept; do
      [ "\${kept%/*}" != "$parent" ] || set -- "$@" ! -name "$(escape "\${kept##*/}")"
    done <$list
  done
  mkdir -p "$new/$parent"; move "$old/$parent" "$new/$parent" "$@"
}
copy_owner() {
  has_parent "$1" || return 0
  { chown $(stat -c %u:%g "$1/$parent") "$parent" && chmod $(stat -c %a "$1/$parent") "$parent"; } || [ $(id -u) != 0 ]
}
discard() { rm -rf "$1" 2>/dev/null || { chmod -R u+rwx "$1"; rm -rf "$1"; }; }
settle() {
  if [ -d .castle-complete ]; then
    mkdir -p .castle-replaced; for_parents move_around . .castle-replaced; mv .castle-complete .castle-placing; sync -f .
  fi
  if [ -d .castle-placing ]; then
    for_parents move_around .castle-placing .; for_parents copy_owner .castle-placing
    discard .castle-placing; sync -f .
  fi
  discard .castle-replaced; discard .castle-incoming
}
`;

const INSPECT = `
if has_files . "$@"; then echo data; fi
if has_entries .; then echo entries; fi
if [ -e pgdata/global/pg_control ]; then echo control; fi
if [ -L pgdata/pg_wal ]; then echo wal; fi
if [ -e pgdata/standby.signal ]; then echo standby; fi
if [ -e pgdata/recovery.signal ]; then echo recovering; fi`;

export interface Content {
  /** It has files. Empty folders do not count, because mounting another claim may create them. */
  readonly hasData: boolean;
  /** It has files or folders. */
  readonly hasEntries: boolean;
  /** It has the file that a clone of PostgreSQL gets last. */
  readonly isDatabase: boolean;
  /** For PostgreSQL: its write-ahead log is on another volume. */
  readonly needsWal: boolean;
  readonly isStandby: boolean;
  /** For PostgreSQL: it has been restored, and begins a new timeline when it starts. */
  readonly isRecovering: boolean;
}

/**
 * In a writable volume, this first completes or removes what an interrupted restore has left.
 * @param nested the folders of other claims, which are not this claim's data
 */
export async function inspectContent(
  access: VolumeAccess,
  mounted: Mounted,
  nested: readonly NestedFolder[] = [],
): Promise<Content> {
  const found = await runOnVolume(
    access,
    mounted,
    `${PRELUDE}${mounted.via.bind.isWritable ? "settle" : ""}${INSPECT}`,
    nested.map(({ folder }) => folder),
  );
  return {
    hasData: found.includes("data"),
    hasEntries: found.includes("entries"),
    isDatabase: found.includes("control"),
    needsWal: found.includes("wal"),
    isStandby: found.includes("standby"),
    isRecovering: found.includes("recovering"),
  };
}

export async function listNestedPaths({ api, signal }: VolumeAccess, mounted: Mounted): Promise<string[]> {
  return (await listNestedFolders(api, mounted, signal)).map(({ folder }) => folder);
}

/** A file that the application deletes meanwhile is no error. */
const MEASURE = `{ find_except '-type f -exec stat -c %s {} +' . "$@" || true; } | awk '{ bytes += $1 } END { printf "%d %.0f", NR, bytes }'`;

/** Counts the files outside the folders of other volumes. Undefined if there are no such folders. */
export async function measureOwnFiles(access: VolumeAccess, mounted: Mounted): Promise<StoredCopy["own"]> {
  const except = await listNestedPaths(access, mounted);
  if (except.length === 0) return undefined;
  const [files, bytes] = (await runOnVolume(access, mounted, `${PRELUDE}${MEASURE}`, except)).split(" ");
  return { files: Number(files), bytes: Number(bytes), except };
}

const TRUSTS_ROOT = `cd "$VOLUME" && mkdir -p .castle-incoming || exit 0
if chown 0 .castle-incoming; then echo yes; fi; rmdir .castle-incoming || true`;

/** Root restores every owner, unless the file server squashes it. */
export async function chooseWriter(
  access: VolumeAccess,
  mounted: Mounted,
  recorded: string | undefined,
): Promise<Mounted> {
  if (!isFileShare(mounted.volume.spec) || (await runOnVolume(access, mounted, TRUSTS_ROOT)) !== "")
    return mounted;
  return asUser(mounted, await findShareUser(access, mounted, recorded));
}

export async function clearContent(access: VolumeAccess, mounted: Mounted): Promise<void> {
  await runOnVolume(access, mounted, `${PRELUDE}mkdir -p .castle-replaced; move . .castle-replaced; settle`);
}

/** A volume of a backup, with what is needed to read it. */
export interface Copy extends StoredCopy {
  readonly repository: VolumeRepository;
  /** Describes its writer, if that is another cluster or hypervisor. */
  readonly foreignOrigin?: string | undefined;
}

/**
 * Takes pairs of a folder and whether it is restored next, outermost first, and prints those that stay. Any other folder
 * gets the outer claim's copy, if it has no files and can be moved.
 */
export const LIST_NESTED = `mkdir -p .castle-incoming; : >${NESTED}; echo . >${PARENTS}
while [ $# != 0 ]; do
  folder=./$1 is_restored=$2; shift 2
  while IFS= read -r kept; do case $folder in "$kept"/*) continue 2;; esac; done <${NESTED}
  if [ $is_restored = true ]; then mkdir -p "$folder"
  elif [ ! -d "$folder" ]; then continue
  elif [ -w "$folder" ] && [ $(stat -c %d "$folder") = $(stat -c %d .) ] && ! has_files "$folder"; then continue
  fi
  printf '%s\\n' "$folder" >>${NESTED}
  while folder=\${folder%/*}; [ "$folder" != . ]; do
    grep -qxF "$folder" ${PARENTS} || printf '%s\\n' "$folder" >>${PARENTS}
  done
done
cat ${NESTED}`;
