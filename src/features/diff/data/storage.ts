import { selectMap, selectString, selectValues } from "../../../manifests/read/objects/fields.ts";
import type { Manifest } from "../../../manifests/read/objects/manifest.ts";
import { STORAGE_CLASS } from "../../../manifests/platform/storage/layout.ts";
import { DEFAULT_CLASS } from "../../../cluster/volumes/storage-class.ts";
import { formatObject } from "../owner.ts";
import { CLAIM } from "./mounts.ts";
import type { Tree } from "./tree.ts";

export const VOLUME = "PersistentVolume";

/** Where files are. */
export interface Location {
  /** `share` for every file server, because one server has many names and addresses. */
  readonly device: string;
  readonly path: string;
}

/** @param source a pod's volume, or the spec of a PersistentVolume */
export function locateSource(source: unknown): Location | undefined {
  const read = (...paths: string[]) => paths.map((path) => selectString(source, path)).find(Boolean);
  const share = read("nfs.path", "csi.volumeAttributes.share", "csi.volumeAttributes.source");
  if (share !== undefined) return { device: "share", path: share };
  const folder = read("hostPath.path", "local.path");
  if (folder !== undefined) return { device: "node", path: folder };
  const handle = read("csi.volumeHandle", "iscsi.iqn");
  return handle === undefined ? undefined : { device: `disk ${handle}`, path: "/" };
}

export function locateClaim(claim: Manifest, tree: Tree): Location {
  const declared = tree.find(claim) ?? claim;
  const device = selectString(declared.body, "spec.volumeName") ?? formatObject(claim);
  return locateSource(selectMap(findVolume(declared, tree)?.body, "spec")) ?? { device, path: "/" };
}

/** The repository's PersistentVolume that a claim binds. */
export function findVolume(claim: Manifest, tree: Tree): Manifest | undefined {
  if (claim.kind !== CLAIM) return undefined;
  const volumes = tree.list(VOLUME);
  const wanted = selectString(claim.body, "spec.volumeName");
  if (wanted !== undefined) return volumes.find(({ name }) => name === wanted);
  const reserved = volumes.find(({ body }) => {
    const { name, namespace } = selectMap(body, "spec.claimRef");
    return name === claim.name && namespace === claim.namespace;
  });
  if (reserved) return reserved;
  const [className] = selectValues(claim.body, "spec.storageClassName");
  const selector = Object.entries(selectMap(claim.body, "spec.selector.matchLabels"));
  const rivals = tree.list(CLAIM).filter((other) => other !== claim);
  const free = volumes.filter(
    ({ name, body, labels }) =>
      (selectString(body, "spec.storageClassName") ?? "") === className &&
      selectString(body, "spec.claimRef.name") === undefined &&
      selector.every(([key, value]) => labels[key] === value) &&
      !rivals.some((other) => selectString(other.body, "spec.volumeName") === name),
  );
  const isOnlyClaim = !rivals.some(
    ({ body }) => selectValues(body, "spec.storageClassName")[0] === className,
  );
  return free.length === 1 && (isOnlyClaim || selector.length > 0)
    ? free[0]
    : free.find(({ name }) => name === claim.name);
}

/** Undefined if the object uses a default class that the repository does not define. */
export function findClassName({ kind, body }: Manifest, tree: Tree): string | undefined {
  const [name] = ["spec.storageClassName", "spec.storage.storageClass"].flatMap((path) =>
    selectValues(body, path),
  );
  if (typeof name === "string") return name;
  if (kind !== CLAIM || selectValues(body, "spec").length === 0) return undefined;
  const defaults = tree
    .list("StorageClass")
    .filter((one) => selectMap(one.body, "metadata.annotations")[DEFAULT_CLASS] === "true");
  return defaults.length === 1 ? defaults[0]?.name : undefined;
}

/** What keeps the files when this object is deleted. */
export function findRetainer(object: Manifest, tree: Tree): string | undefined {
  const volume = findVolume(object, tree);
  if (volume) return retainsFiles(volume) ? formatObject(volume) : undefined;
  const className = findClassName(object, tree);
  const policy = selectString(
    tree.list("StorageClass").find(({ name }) => name === className)?.body,
    "reclaimPolicy",
  );
  return className === STORAGE_CLASS || policy === "Retain" ? `StorageClass ${className}` : undefined;
}

/** Kubernetes has no means to delete the files of an `nfs` volume, but it can recycle them. */
export function retainsFiles({ body }: Manifest): boolean {
  const policy = selectString(body, "spec.persistentVolumeReclaimPolicy") ?? "Retain";
  return policy === "Retain" || (policy === "Delete" && selectString(body, "spec.nfs.path") !== undefined);
}
