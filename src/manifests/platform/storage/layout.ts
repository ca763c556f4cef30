import { DISK_PATH } from "../../../formats/cluster/data-disk.ts";

export const STORAGE_NAMESPACE = "castle-storage";
export const STORAGE_CLASS = "castle";

/** The name of the DaemonSet through which castle works on the disks, and of its container. */
export const MOVER = "mover";
export const MOVER_SELECTOR = `app.kubernetes.io/name=${MOVER}`;

/** A PersistentVolumeClaim. Its data is found by these two names alone. */
export interface Claim {
  readonly namespace: string;
  readonly name: string;
}

/** A claim's data, and the node whose disk holds it. */
export interface VolumeLocation {
  readonly claim: Claim;
  readonly node: string;
}

/**
 * The top folders of a data disk. `volumes` holds the data. `incoming` holds a restore or move until it is complete, and
 * `replaced` the previous data until that has succeeded.
 */
export type Area = "volumes" | "incoming" | "replaced";

const CLAIM = /^([a-z\d](?:[a-z\d-]{0,61}[a-z\d])?)\/([a-z\d](?:[a-z\d.-]{0,251}[a-z\d])?)$/;

/** NAMESPACE/NAME */
export function formatClaim({ namespace, name }: Claim): string {
  return `${namespace}/${name}`;
}

/** Undefined unless the text is NAMESPACE/NAME in the characters that Kubernetes allows, which are safe in a path. */
export function parseClaim(text: string): Claim | undefined {
  const [, namespace, name] = CLAIM.exec(text) ?? [];
  return namespace === undefined || name === undefined ? undefined : { namespace, name };
}

export function areaPath(area: Area): string {
  return `${DISK_PATH}/${area}`;
}

export function volumePath(claim: Claim, area: Area = "volumes"): string {
  const name = formatClaim(claim);
  // An empty name or ".." would point at the data of other claims.
  if (parseClaim(name) === undefined) throw new TypeError(`"${name}" is not the name of a claim.`);
  return `${areaPath(area)}/${name}`;
}
