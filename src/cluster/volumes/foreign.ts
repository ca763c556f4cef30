import { Namespaces } from "../../clients/kubernetes/model/core.ts";
import { Services } from "../../clients/kubernetes/model/network.ts";
import { type Api, get, list } from "../../clients/kubernetes/model/read.ts";
import { PersistentVolumes } from "../../clients/kubernetes/model/storage.ts";
import { getAt } from "../../spec/config-tree.ts";
import { STORAGE_CLASS } from "../../manifests/platform/storage/layout.ts";
import { EXTERNAL_ANNOTATION } from "../../formats/kubernetes-keys.ts";
import { volumeShape, type VolumeObject } from "../../formats/secrets/external-volumes.ts";

export const PROXMOX_DRIVER = "csi.proxmox.sinextra.dev";

/** Rook puts its namespace before the names of Ceph's drivers, so its volumes do not match. */
const EXTERNAL_DRIVERS: ReadonlySet<string> = new Set([
  PROXMOX_DRIVER,
  "nfs.csi.k8s.io",
  "smb.csi.k8s.io",
  "iscsi.csi.k8s.io",
  "rbd.csi.ceph.com",
  "cephfs.csi.ceph.com",
  "csi.san.synology.com",
]);

/** democratic-csi's name is the owner's choice. These values of its `node_attach_driver` connect to a server. */
const NETWORK_ATTACHMENTS: ReadonlySet<string> = new Set(["nfs", "smb", "lustre", "iscsi", "nvmeof"]);

/** A PersistentVolume that is not on castle's data disks. */
export interface ForeignVolume {
  readonly name: string;
  /** NAMESPACE/NAME, or "unclaimed". */
  readonly claim: string;
  /** Empty if it has none. */
  readonly storageClass: string;
  readonly object: VolumeObject;
}

/** @throws CastleError kubernetes/… */
export async function listForeignVolumes(api: Api, signal: AbortSignal): Promise<readonly ForeignVolume[]> {
  return (await listAllVolumes(api, signal)).filter((volume) => !isOnDataDisk(volume));
}

export function isOnDataDisk({ object: { spec } }: ForeignVolume): boolean {
  return spec.storageClassName === STORAGE_CLASS && "local" in spec;
}

/** The same with those on the data disks. */
export async function listAllVolumes(api: Api, signal: AbortSignal): Promise<readonly ForeignVolume[]> {
  return (await list(api, { ...PersistentVolumes, shape: volumeShape }, { signal })).map((object) => ({
    name: object.metadata.name,
    claim: formatClaimRef(object) ?? "unclaimed",
    storageClass: object.spec.storageClassName ?? "",
    object,
  }));
}

export function formatClaimRef({ spec: { claimRef } }: VolumeObject): string | undefined {
  return claimRef?.name === undefined ? undefined : `${claimRef.namespace}/${claimRef.name}`;
}

/** The volumes whose data is known to be outside the nodes. */
export async function selectExternal(
  api: Api,
  volumes: readonly ForeignVolume[],
  signal: AbortSignal,
): Promise<readonly ForeignVolume[]> {
  const hasServer = volumes.some(({ object }) => findServer(object) !== "");
  const services = hasServer ? await list(api, Services, { signal }) : [];
  return volumes.filter(({ object }) => {
    const { metadata, spec } = object;
    const declared = metadata.annotations?.[EXTERNAL_ANNOTATION];
    if (declared !== undefined) return declared === "true";
    const server = findServer(object);
    if (services.some((one) => one.spec.clusterIP === server) || /\.svc(\.|$)/.test(server)) return false;
    if (spec.csi === undefined) return server !== "";
    const attachment = spec.csi.volumeAttributes?.["node_attach_driver"] ?? "";
    // A server on the loopback address is the node itself.
    if (NETWORK_ATTACHMENTS.has(attachment)) return !/^(?:127\.|localhost$)/.test(server);
    return EXTERNAL_DRIVERS.has(spec.csi.driver);
  });
}

/** The host in HOST, HOST:PORT, tcp://HOST:PORT or //HOST/SHARE; empty if the volume names none. */
function findServer({ spec: { nfs, iscsi, csi } }: VolumeObject): string {
  const { server, source, portal, portals, transport, transports } = csi?.volumeAttributes ?? {};
  const addresses = [
    nfs?.server,
    iscsi?.targetPortal,
    server,
    source,
    portal,
    portals,
    transport,
    transports,
  ];
  return /^(?:\w+:(?=\/\/))?\/*([^/:,?]+)/.exec(addresses.find(Boolean) ?? "")?.[1] ?? "";
}

/** The volume for another cluster, where its claim has another UID. Undefined: its driver is deleting it. */
export function toPortable({ metadata, spec, status }: VolumeObject): VolumeObject | undefined {
  if (spec.claimRef === undefined) return { metadata, spec };
  const { uid, ...claimRef } = spec.claimRef;
  if (uid !== undefined && status?.phase !== "Bound") {
    // With the UID it stays Released, and does not compete with the claim's current volume.
    if (spec.persistentVolumeReclaimPolicy === "Retain") return { metadata, spec };
    if (status?.phase === "Released" || status?.phase === "Failed") return undefined;
  }
  // Kubernetes may undo a binding that has this annotation.
  const { "pv.kubernetes.io/bound-by-controller": _, ...annotations } = metadata.annotations ?? {};
  return { metadata: { ...metadata, annotations }, spec: { ...spec, claimRef } };
}

export async function readClusterUid(api: Api, signal: AbortSignal): Promise<string> {
  return (await get(api, Namespaces, { name: "kube-system", signal })).metadata.uid;
}

/** The path of a hostPath or local volume. */
export function findFolder({ spec }: VolumeObject): string | undefined {
  const path = spec.local?.path ?? getAt(spec, "hostPath.path");
  return typeof path === "string" ? path : undefined;
}
