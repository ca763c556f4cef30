import { posix } from "node:path";
import type { SavedClaim } from "../../../../formats/backup/contents.ts";
import { Nodes } from "../../../../clients/kubernetes/model/core.ts";
import { type Api, find } from "../../../../clients/kubernetes/model/read.ts";
import { matchesAffinity } from "../../../../clients/kubernetes/model/storage.ts";
import { getAt } from "../../../../spec/config-tree.ts";
import { findFolder, listAllVolumes } from "../../../volumes/foreign.ts";
import { type VolumeObject, volumeShape } from "../../../../formats/secrets/external-volumes.ts";

/** Another volume's folder inside a volume. */
export interface NestedFolder {
  readonly claim: string;
  /** Relative to the outer volume. */
  readonly folder: string;
}

/** The path of a folder on a node, or SERVER:PATH on a file server, with a final slash. Undefined for any other volume. */
function locateFolder(volume: VolumeObject): string | undefined {
  const { nfs, csi } = volume.spec;
  // The drivers for NFS and SMB accept these names in any case.
  const attributes = Object.entries(csi?.volumeAttributes ?? {}).map(
    ([key, value]) => [key.toLowerCase(), value] as const,
  );
  const { server, share, source, subdir = "" } = Object.fromEntries(attributes);
  const join = (host: string, path: string) => host + posix.join("/", path, subdir, "/");
  if (nfs !== undefined) return join(`${nfs.server}:`, String(getAt(nfs, "path")));
  if (server !== undefined && share !== undefined) return join(`${server}:`, share);
  if (source?.startsWith("//") === true) return join("smb:", source);
  const folder = findFolder(volume);
  return folder === undefined ? undefined : join("", folder);
}

function locateSaved({ volume }: SavedClaim): string | undefined {
  const object = volumeShape.safeParse(volume).data;
  return object && locateFolder(object);
}

/** "" if both are the same folder; undefined if `inner` is not in `outer`. */
function relate(outer: string | undefined, inner: string | undefined): string | undefined {
  return outer !== undefined && inner?.startsWith(outer) ? inner.slice(outer.length, -1) : undefined;
}

/** Where one claim's folder is in another's: "downloads" for /var/media and /var/media/downloads on the same node. */
export function findNesting(outer: SavedClaim, inner: SavedClaim): string | undefined {
  const isApart = outer.node !== undefined && inner.node !== undefined && outer.node !== inner.node;
  return isApart ? undefined : relate(locateSaved(outer), locateSaved(inner));
}

export function overlaps(one: SavedClaim, other: SavedClaim): boolean {
  return (findNesting(one, other) ?? findNesting(other, one)) !== undefined;
}

/** The other claims whose folders are inside or around those of the selected ones. */
export function listOverlapping(
  all: readonly SavedClaim[],
  selected: readonly SavedClaim[],
): readonly SavedClaim[] {
  return all.filter((one) => !selected.includes(one) && selected.some((other) => overlaps(one, other)));
}

/** Sorts a claim after those whose folders contain its own. Claims without a folder come last. */
export function rankByFolder(saved: SavedClaim): number {
  return locateSaved(saved)?.length ?? (saved.volume === undefined ? 2 ** 21 : 2 ** 20);
}

/** The folders of other volumes inside this one, outermost first. Released volumes count too. */
export async function listNestedFolders(
  api: Api,
  { volume, node }: { readonly volume: VolumeObject; readonly node: string | undefined },
  signal: AbortSignal,
): Promise<readonly NestedFolder[]> {
  const outer = locateFolder(volume);
  const inside = (outer === undefined ? [] : await listAllVolumes(api, signal)).flatMap(
    ({ claim, object }) => {
      const folder = relate(outer, locateFolder(object));
      return folder ? { claim, folder, spec: object.spec } : [];
    },
  );
  if (inside.length === 0) return [];
  const host = node === undefined ? undefined : await find(api, Nodes, { name: node, signal });
  return inside
    .filter(
      ({ spec }) => host === undefined || spec.nodeAffinity === undefined || matchesAffinity(spec, host),
    )
    .map(({ claim, folder }) => ({ claim, folder }))
    .toSorted((one, other) => one.folder.length - other.folder.length);
}
