import { isDeepStrictEqual } from "node:util";
import { find } from "../../../clients/kubernetes/model/read.ts";
import {
  listAffinityTerms,
  PersistentVolumeClaims,
  PersistentVolumes,
} from "../../../clients/kubernetes/model/storage.ts";
import { createObject } from "../../../clients/kubernetes/model/write.ts";
import { listStorageNodes } from "../../../spec/workload-nodes.ts";
import { volumeShape } from "../../../formats/secrets/external-volumes.ts";
import {
  bindVolume,
  deleteVolume,
  HOSTNAME,
  listPersistentVolumes,
  selectByClaim,
} from "../../volumes/persistent-volumes.ts";
import type { SavedClaim } from "../../../formats/backup/contents.ts";
import { ignoreInFlux } from "../volumes/claims/data-sources.ts";
import { renewDefinition } from "../volumes/claims/definitions.ts";
import type { Recovery } from "../../../formats/cluster/hold.ts";
import type { RecoveryHold } from "../volumes/holds.ts";
import type { RecoverySession } from "./recovery-session.ts";

/** The hold of a claim that gets another node or class. A folder keeps its path, so that a repeated restore finds it. */
export function moveRecovery(
  recovery: Recovery,
  node: string | undefined,
  storageClass: string | undefined,
): Recovery {
  const saved = { ...recovery.saved, node };
  if (storageClass === undefined && (saved.volume !== undefined || saved.place === "data-disk"))
    return { ...recovery, saved: { ...saved, volume: pinVolume(recovery.saved, node) }, isMoved: true };
  const renewed = renewDefinition(saved, storageClass);
  const isSameClass = renewed.claim.spec.storageClassName === saved.claim.spec.storageClassName;
  return {
    ...recovery,
    saved: isSameClass ? renewed : { ...renewed, claim: ignoreInFlux(renewed.claim) },
    replaces: saved.claim.spec.volumeName ?? "",
    isLost: false,
  };
}

function pinVolume({ volume, node: former }: SavedClaim, node: string | undefined): unknown {
  const { metadata, spec } = volumeShape.safeParse(volume).data ?? {};
  if (spec?.nodeAffinity === undefined) return volume;
  // local-path-provisioner records there on which node it has to delete the folder.
  const annotations = Object.entries(metadata?.annotations ?? {}).map(([key, value]) => [
    key,
    value === former ? node : value,
  ]);
  const matchExpressions = [{ key: HOSTNAME, operator: "In", values: [node] }];
  return {
    metadata: { ...metadata, annotations: Object.fromEntries(annotations) },
    spec: { ...spec, nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } } },
  };
}

/** A volume cannot change its node, so it is created again under its name. */
export async function moveVolume(
  { api, castle, signal }: RecoverySession,
  { claim, recovery }: RecoveryHold,
): Promise<void> {
  const { node, place, volume } = recovery.saved;
  if (recovery.isMoved !== true || node === undefined) return;
  if (place === "data-disk") {
    const bound = selectByClaim(await listPersistentVolumes(api, signal), claim);
    const hasDisk = listStorageNodes(castle).some(({ name }) => bound.some((one) => one.node === name));
    return hasDisk ? undefined : bindVolume(api, { claim, node }, signal);
  }
  const { metadata, spec } = volumeShape.parse(volume);
  const live = await find(api, PersistentVolumes, { name: metadata.name, signal });
  if (live !== undefined) {
    if (isDeepStrictEqual(listAffinityTerms(live.spec), listAffinityTerms(spec))) return;
    await deleteVolume(api, live.metadata, signal);
  }
  // A claim that has lost its volume accepts only one with its own UID.
  const uid = (await find(api, PersistentVolumeClaims, { ...claim, signal }))?.metadata.uid;
  const claimRef = { apiVersion: "v1", kind: "PersistentVolumeClaim", ...claim, uid };
  await createObject(api, PersistentVolumes, { metadata, spec: { ...spec, claimRef } }, signal);
}
