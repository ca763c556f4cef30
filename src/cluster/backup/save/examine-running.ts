import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { formatId, isReady } from "../../../clients/kubernetes/model/meta.ts";
import { Pods, type Pod } from "../../../clients/kubernetes/model/pod.ts";
import { list } from "../../../clients/kubernetes/model/read.ts";
import { formatClaim, STORAGE_CLASS } from "../../../manifests/platform/storage/layout.ts";
import type { VolumeSelection } from "../../../spec/castle.ts";
import { awaitFields } from "../../../support/await-fields.ts";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import { CLAIM_ROLE, INSTANCE } from "../volumes/claims/base-backup.ts";
import { listRecoveries, type RecoveryHold } from "../volumes/holds.ts";
import { explainTemporary, isExcluded, type SurveyedClaim, surveyClaims } from "../volumes/selection.ts";
import type { CastleContext } from "../../context/context.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { queryRunningCluster } from "../../infrastructure/cluster-access.ts";
import { hasEffect, type SavedVolume } from "../../infrastructure/effects.ts";
import { listAllVolumes, type ForeignVolume } from "../../volumes/foreign.ts";
import type { HostFolder } from "../../volumes/host-folders.ts";
import { isLonghorn } from "../../volumes/locations.ts";
import type { LocatedVolume } from "../../../formats/home/volume-record.ts";
import {
  type DoomedData,
  explainSilence,
  listHolders,
  NOTHING_TO_SAVE,
  type SaveFindings,
} from "./doomed-data.ts";
import { examineFolders } from "./examine-folders.ts";
import type { Inventory } from "../loss/inventory.ts";
import { describeUnready, type Obstacle, type Unsaved } from "./not-saved.ts";
import { readSystemDisks, type SystemDiskState } from "../loss/system-disks.ts";

interface Survey extends ClusterClaims {
  readonly doomed: DoomedData;
  readonly inventory: Inventory;
  readonly selection: VolumeSelection;
  readonly disks: ReadonlyMap<string, SystemDiskState>;
}

type Verdict = "unneeded" | "readable" | Obstacle | SavedVolume;

/** Finds out which of the data can be saved. Undefined: the Kubernetes API does not respond. */
export async function examineRunning(
  context: CastleContext,
  run: CastleRun,
  doomed: DoomedData,
): Promise<SaveFindings | undefined> {
  const { inventory, kept } = doomed;
  if (inventory === undefined) return undefined;
  const [volumes, folders] = await Promise.all([
    examineVolumes(context, run, doomed, inventory),
    examineFolders(run, kept, inventory),
  ]);
  if (volumes === undefined) return undefined;
  return { ...volumes, orphans: folders.orphans, unsaved: [...volumes.unsaved, ...folders.unsaved] };
}

async function examineVolumes(
  context: CastleContext,
  run: CastleRun,
  doomed: DoomedData,
  inventory: Inventory,
): Promise<SaveFindings | undefined> {
  if ([doomed.lost, doomed.overwritten, doomed.orphaned, doomed.folders].flat().length === 0)
    return NOTHING_TO_SAVE;
  const selection = run.castle.backup.volumes;
  const names = [...doomed.lost.map(({ claim }) => claim), ...doomed.overwritten];
  const read = await queryRunningCluster(run, (api, signal) => readCluster(api, names, signal)).catch(
    ignoreFailure,
  );
  if (read === undefined) return undefined;
  const survey = { ...read, doomed, inventory, selection, disks: await readSystemDisks(context, run) };
  const orphaned = survey.claims.flatMap(({ name, claim }) => (doomed.orphaned.includes(name) ? claim : []));
  const replaced = [...new Set([...doomed.overwritten, ...orphaned])]
    .filter((claim) => doomed.lost.every((one) => one.claim !== claim))
    .flatMap((claim) => locateOverwritten(survey, run, claim));
  const verdicts = [...doomed.lost, ...replaced].map((one) => ({ ...one, verdict: judge(survey, one) }));
  return {
    readable: verdicts.filter(({ verdict }) => verdict === "readable"),
    saved: verdicts.flatMap(({ verdict }) =>
      typeof verdict === "object" && "claim" in verdict ? verdict : [],
    ),
    unsaved: [
      ...verdicts.flatMap(({ claim, verdict }) =>
        typeof verdict === "object" && "reason" in verdict ? { ...verdict, name: claim } : [],
      ),
      ...doomed.folders.flatMap((folder) => judgeFolder(survey, folder)),
    ],
  };
}

interface ClusterClaims {
  readonly claims: readonly SurveyedClaim[];
  readonly holds: readonly RecoveryHold[];
  readonly objects: readonly ForeignVolume[];
  readonly instances: readonly Pod[];
}

/** @param names they are surveyed as if `backup.volumes.include` had them */
function readCluster(
  api: KubernetesApi,
  names: readonly string[],
  signal: AbortSignal,
): Promise<ClusterClaims> {
  return awaitFields({
    claims: surveyClaims(api, { include: ["*/*", ...names] }, signal),
    holds: listRecoveries(api, signal),
    objects: listAllVolumes(api, signal),
    instances: list(api, Pods, { labelSelector: "cnpg.io/podRole=instance", signal }),
  });
}

/** A claim without a volume has no data, but a data disk may have a folder of a deleted claim. */
function locateOverwritten(
  { claims, inventory }: Survey,
  { castle }: CastleRun,
  claim: string,
): LocatedVolume[] {
  const bound = claims.find((one) => one.claim === claim);
  if (bound !== undefined) return inventory.volumes.filter(({ volume }) => volume === bound.name);
  const hasDisks = castle.nodes.some(({ storage }) => storage !== undefined);
  return hasDisks ? [{ claim, place: "data-disk", storageClass: STORAGE_CLASS }] : [];
}

function judge(survey: Survey, volume: LocatedVolume): Verdict {
  const { claim, place } = volume;
  const bound = survey.claims.find(({ name }) => name === volume.volume);
  const { recovery } = survey.holds.find((hold) => formatClaim(hold.claim) === claim) ?? {};
  if (isDisposable(survey, volume, bound)) return "unneeded";
  const isReleased = bound === undefined && place === "nodes";
  if (recovery?.save !== undefined && !isReleased) return { claim, ...recovery.save };
  if (volume.volume === undefined) return "readable";
  const holders = listHolders(volume, survey.doomed.erased, survey.disks);
  if (place === "nodes" && holders.length === 0) return "unneeded";
  if (isReleased) return judgeReleased(survey, volume);
  if (bound !== undefined && hasOtherInstance(survey, bound)) return "unneeded";
  const obstacle = place === "external" ? undefined : findUnready(survey, volume, holders);
  // Its data was gone or given up when it got the hold, and its pods have waited since.
  if (obstacle !== undefined && recovery?.isLost === true && recovery.overwrites !== true) return "unneeded";
  return judgeNeeded(survey, bound, obstacle);
}

function judgeNeeded(
  survey: Survey,
  bound: SurveyedClaim | undefined,
  obstacle: Obstacle | undefined,
): Verdict {
  if (bound?.choice !== "unprotected") return obstacle ?? findBlockedDrain(survey, bound) ?? "readable";
  return {
    reason: bound.reason ?? "castle cannot back it up",
    hint: `copy the data yourself, and add ${bound.claim} to backup.volumes.exclude`,
  };
}

/** The save would stop the pods for a drain that cannot succeed. */
function findBlockedDrain({ doomed }: Survey, bound: SurveyedClaim | undefined): Obstacle | undefined {
  const isLost = doomed.lost.some(({ volume }) => volume === bound?.name);
  if (
    bound === undefined ||
    !isLost ||
    !isLonghorn(bound.object.spec) ||
    !hasEffect(doomed.plan.effects, "drain")
  )
    return undefined;
  return {
    reason: "the node has its last healthy Longhorn replica, so Longhorn does not let it go",
    hint: `give ${bound.claim} a replica on another node`,
  };
}

function isDisposable(
  { selection }: Survey,
  volume: LocatedVolume,
  bound: SurveyedClaim | undefined,
): boolean {
  const isTemporary = bound !== undefined && explainTemporary(bound.request, selection) !== undefined;
  return (
    isTemporary || isExcluded({ claim: volume.claim, storageClass: volume.storageClass ?? "" }, selection)
  );
}

/** The owner has kept the volume of a deleted claim, unless its provisioner is about to delete it. */
function judgeReleased(
  { disks, doomed, inventory, objects }: Survey,
  { claim, volume }: LocatedVolume,
): Verdict {
  const { spec } = objects.find(({ name }) => name === volume)?.object ?? {};
  // Its node may have left the cluster, as after castle scale.
  const { copies } = inventory.volumes.find((one) => one.volume === volume) ?? {};
  if (listHolders({ copies }, doomed.erased, disks).length === 0) return "unneeded";
  if (spec?.claimRef?.uid === undefined || spec.persistentVolumeReclaimPolicy === "Delete") return "unneeded";
  return {
    reason: `its PersistentVolume ${volume} has no claim`,
    hint: `bind a claim to ${volume}, or delete that PersistentVolume if you no longer need the former data of ${claim}`,
  };
}

/** Like a replica of a volume, another ready instance of a CloudNativePG database has the same data. */
function hasOtherInstance(
  { claims, doomed, instances }: Survey,
  { database, request }: SurveyedClaim,
): boolean {
  if (database === undefined || doomed.overwritten.length + doomed.orphaned.length > 0) return false;
  return claims.some(({ database: other, name, request: { metadata } }) => {
    return (
      other === database &&
      metadata.labels[CLAIM_ROLE] === "PG_DATA" &&
      metadata.labels[INSTANCE] !== request.metadata.labels[INSTANCE] &&
      doomed.lost.every(({ volume }) => volume !== name) &&
      instances.some((pod) => formatId(pod) === formatClaim(metadata) && isReady(pod))
    );
  });
}

/** One replica is enough to read a volume. Otherwise, each of the nodes may be the one that has the data. */
function findUnready(
  { disks, inventory }: Survey,
  { copies = [] }: LocatedVolume,
  holders: readonly string[],
): Obstacle | undefined {
  const unready = holders.filter((node) => !inventory.ready.includes(node) || disks.get(node) === "off");
  const isReplicated = copies.some((group) => group.length > 1);
  if (unready.length === 0 || (isReplicated && unready.length < holders.length)) return undefined;
  return explainSilence(unready, disks) ?? describeUnready(unready);
}

function judgeFolder({ doomed, disks }: Survey, { workload, node, path }: HostFolder): Unsaved[] {
  if (listHolders({ ...(node !== undefined && { copies: [[node]] }) }, doomed.erased, disks).length === 0)
    return [];
  return [
    {
      name: `${workload} in ${path}`,
      reason: "it is a hostPath folder without a claim",
      hint: `give ${workload} a claim for that folder, or add ${path} to backup.volumes.exclude`,
    },
  ];
}
