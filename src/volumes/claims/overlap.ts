import { posix } from "node:path";
import type { SavedClaim } from "../../backup/contents.ts";
import { Nodes } from "../../kubernetes/model/core.ts";
import { type Api, get } from "../../kubernetes/model/read.ts";
import { matchesAffinity } from "../../kubernetes/model/storage.ts";
import { getAt } from "../../spec/config-tree.ts";
import { findFolder, listAllVolumes, type VolumeObject, volumeShape } from "../foreign.ts";

/** Another volume's folder inside a volume. */
export interface NestedFolder {
  readonly claim: string;
  /** Relative to the outer volume. */
  readonly folder: string;
}

/** The path of a folder on a node, or SERVER:PATH for NFS, with a final slash. Undefined for any other volume. */
function locateFolder(volume: VolumeObject): string | undefined {
  const { nfs, csi } = volume.spec;
  const { server, share, subdir = "", subDir = subdir } = csi?.volumeAttributes ?? {};
  const exported = nfs === undefined ? share && `${share}/${subDir}` : String(getAt(nfs, "path"));
  const [host, path] = exported ? [`${nfs?.server ?? server}:`, exported] : ["", findFolder(volume)];
  return path === undefined ? undefined : host + posix.join("/", path, "/");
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
  { volume, node }: { readonly volume: VolumeObject; readonly node: string },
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
  const host = await get(api, Nodes, { name: node, signal });
  return inside
    .filter(({ spec }) => spec.nodeAffinity === undefined || matchesAffinity(spec, host))
    .map(({ claim, folder }) => ({ claim, folder }))
    .toSorted((one, other) => one.folder.length - other.folder.length);
}
