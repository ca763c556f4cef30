import { type Api, list } from "../../../clients/kubernetes/model/read.ts";
import {
  type PersistentVolumeClaim,
  PersistentVolumeClaims,
} from "../../../clients/kubernetes/model/storage.ts";
import type { VolumeSelection } from "../../../spec/castle.ts";
import { getAt } from "../../../spec/config-tree.ts";
import { matchesPattern } from "../../../support/pattern.ts";
import { type ForeignVolume, isOnDataDisk, listAllVolumes } from "../../volumes/foreign.ts";
import type { VolumeObject } from "../../../formats/secrets/external-volumes.ts";
import { formatClaim } from "../../../manifests/platform/storage/layout.ts";

const CLASS_PREFIX = "class:";

/** Whether backups copy a volume. `unprotected`: they do not, and nobody has decided that. */
export interface Choice {
  readonly choice: "included" | "excluded" | "unprotected";
  /** Why not, if that is more than the selection. */
  readonly reason?: string;
}

export interface SurveyedClaim extends ForeignVolume, Choice {
  readonly request: PersistentVolumeClaim;
  /** NAMESPACE/NAME of its CloudNativePG cluster. */
  readonly database: string | undefined;
}

/** Every bound claim of any class. @throws CastleError kubernetes/… */
export async function surveyClaims(
  api: Api,
  selection: VolumeSelection | undefined,
  signal: AbortSignal,
): Promise<readonly SurveyedClaim[]> {
  const volumes = await listAllVolumes(api, signal);
  const requests = volumes.length === 0 ? [] : await list(api, PersistentVolumeClaims, { signal });
  const claims = requests.flatMap((request): SurveyedClaim[] => {
    const { metadata, spec } = request;
    const volume = volumes.find(
      ({ name, claim }) => name === spec.volumeName && claim === formatClaim(metadata),
    );
    if (volume === undefined) return [];
    const reason = explainTemporary(request, selection);
    const choice: Choice =
      reason === undefined ? chooseVolume(volume, selection) : { choice: "excluded", reason };
    return [{ ...volume, ...choice, request, database: findDatabase(metadata) }];
  });
  if (claims.some(needsHold) && (await lacksHolds(api, signal))) {
    const reason = "castle can restore it only on Kubernetes 1.30 or later";
    return claims.map((one) => (needsHold(one) ? { ...one, choice: "unprotected", reason } : one));
  }
  // Any instance can become the primary, so one claim selects the whole database.
  const databases = new Set(claims.flatMap((one) => (one.choice === "included" && one.database) || []));
  return claims.map((one) => {
    const { reason: _reason, ...claim } = one;
    return databases.has(one.database ?? "") ? { ...claim, choice: "included" } : one;
  });
}

/** Why the claim's data is not worth a copy, whatever patterns select it. */
export function explainTemporary(
  { metadata }: PersistentVolumeClaim,
  selection: VolumeSelection | undefined,
): string | undefined {
  const { name, labels, ownerReferences } = metadata;
  if (ownerReferences.some(({ kind }) => kind === "Pod")) return "it is deleted with its pod";
  if (selection?.include?.includes(formatClaim(metadata)) === true) return undefined;
  if ("volsync.backube/cleanup" in labels || "volsync.backube/populator-pvc-for" in labels)
    return "it is a temporary claim of VolSync";
  // VolSync's other claims have data: the copy at a destination, and the identity of Syncthing.
  const isCache = labels["app.kubernetes.io/created-by"] === "volsync" && /^volsync-.+-cache$/.test(name);
  return isCache ? "it is a cache of VolSync" : undefined;
}

export function findDatabase(claim: {
  readonly namespace: string;
  readonly labels: Readonly<Record<string, string>>;
}): string | undefined {
  const { "cnpg.io/cluster": name, "cnpg.io/pvcRole": role } = claim.labels;
  return name === undefined || role === undefined ? undefined : `${claim.namespace}/${name}`;
}

export function chooseVolume(volume: ForeignVolume, selection: VolumeSelection | undefined): Choice {
  const { spec } = volume.object;
  if (isExcluded(volume, selection)) return { choice: "excluded" };
  if (isOnDataDisk(volume)) return { choice: "included" };
  if (spec["volumeMode"] === "Block")
    return { choice: "unprotected", reason: "it is a raw block device, which castle cannot back up" };
  const entries = (selection?.include ?? []).filter((entry) => matches(entry, volume));
  if (isFileShare(spec) && entries.every((entry) => /^(?:class:)?[*/]+$/.test(entry)))
    return { choice: "unprotected", reason: "it is a file share, which you have to include or exclude" };
  return { choice: entries.length > 0 ? "included" : "unprotected" };
}

type Selectable = Pick<ForeignVolume, "claim" | "storageClass">;

/** `exclude` wins, unless only `include` has the claim's full name. */
export function isExcluded(
  volume: Selectable,
  { include = [], exclude = [] }: VolumeSelection = {},
): boolean {
  const entries = exclude.filter((entry) => matches(entry, volume));
  return entries.includes(volume.claim) || (entries.length > 0 && !include.includes(volume.claim));
}

export function matches(entry: string, { claim, storageClass }: Selectable): boolean {
  return entry.startsWith(CLASS_PREFIX)
    ? matchesPattern(storageClass, entry.slice(CLASS_PREFIX.length))
    : matchesPattern(claim, entry);
}

const SHARE_DRIVER = /nfs|smb|cifs|s3|juicefs|seaweedfs|rclone|gluster|^cephfs\./;

/** Whether the volume is a share such as NFS. Its declared size is not enforced, and its server may have its own backup. */
export function isFileShare(spec: VolumeObject["spec"]): boolean {
  if (spec.csi === undefined) return ["nfs", "cephfs", "glusterfs", "azureFile"].some((key) => key in spec);
  const { protocol = "", node_attach_driver: attachment } = spec.csi.volumeAttributes ?? {};
  // The owner chooses the driver name of democratic-csi, so its `node_attach_driver` is checked instead.
  return [attachment ?? spec.csi.driver, protocol].some((name) => SHARE_DRIVER.test(name));
}

function needsHold(claim: SurveyedClaim): boolean {
  return claim.choice === "included" && !isOnDataDisk(claim);
}

/** A hold is a ValidatingAdmissionPolicy, which Kubernetes has from 1.30 on. */
export async function lacksHolds(api: Api, signal: AbortSignal): Promise<boolean> {
  const version = getAt((await api.call({ path: "/version", signal })).body, "gitVersion");
  return typeof version === "string" && /^v1\.2\d\./.test(version);
}
