import { NO_CLAIM } from "../../files/claims.ts";
import type { BackupVolumes, Manifest } from "../../../../formats/backup/contents.ts";
import { EtcdHistory } from "../../../../clients/etcd/history.ts";
import { extractDatabase } from "../../../../clients/etcd/integrity.ts";
import { createSnapshotApi } from "../../../../clients/etcd/objects.ts";
import { CastleError } from "../../../../support/errors/castle-error.ts";
import { ignoreFailure, isFailure } from "../../../../support/errors/failure.ts";
import { type Node, Nodes } from "../../../../clients/kubernetes/model/core.ts";
import { isReady } from "../../../../clients/kubernetes/model/meta.ts";
import { list } from "../../../../clients/kubernetes/model/read.ts";
import type { VolumeSelection } from "../../../../spec/castle.ts";
import { abortAfter } from "../../../../support/abort-after.ts";
import {
  type ForeignVolume,
  isOnDataDisk,
  listAllVolumes,
  listForeignVolumes,
  readClusterUid,
} from "../../../volumes/foreign.ts";
import { type Choice, chooseVolume, explainTemporary, surveyClaims } from "../selection.ts";
import type { VolumeAccess } from "../stop-workloads.ts";
import { detachDefinition, nameSaved, readDefinitions } from "./definitions.ts";
import { type ClaimPlan, planClaims } from "./snapshot-claims.ts";
/** What a backup has to copy besides the folders on the data disks, and what it leaves out. */
export interface BackupSurvey {
  readonly responds: boolean;
  /** Neither the API nor the etcd snapshot has told which volumes there are. */
  readonly isUnknown?: boolean;
  readonly foreign: BackupVolumes["foreign"];
  readonly plan: ClaimPlan;
  readonly saved?: Manifest["claims"];
  /** All selected claims, as `missing` would list them. */
  readonly included?: readonly Omit<BackupVolumes["missing"][number], "reason">[];
  /** The nodes that are Ready, beginning with those that have claims. */
  readonly nodes?: readonly string[];
}

export const NO_CLAIMS: ClaimPlan = { files: [], databases: [], missing: [], names: [] };

/** A cluster without quorum can be backed up, although its API does not respond. With volumes, more depends on it. */
const TIMEOUTS_MS = { plain: 5_000, withVolumes: 25_000 };

interface SurveyRun extends VolumeAccess {
  readonly selection?: VolumeSelection | undefined;
}

export async function surveyBackup(run: SurveyRun, snapshot: Buffer): Promise<BackupSurvey> {
  const { api, report, selection, signal } = run;
  try {
    const volumes = await listAllVolumes(api, abortAfter(signal, TIMEOUTS_MS.plain)).catch(
      async (error: unknown) => {
        if (signal.aborted || (await listSnapshotVolumes(snapshot, signal))?.length === 0) throw error;
        return listAllVolumes(api, abortAfter(signal, TIMEOUTS_MS.withVolumes));
      },
    );
    return await surveyCluster(run, volumes);
  } catch (error) {
    if (!(error instanceof CastleError) || signal.aborted) throw error;
    const recorded = await listSnapshotVolumes(snapshot, signal);
    if (recorded === undefined) {
      report({
        type: "warning",
        message:
          "The Kubernetes API failed to list the volumes of other storage classes; the backup includes none of them",
      });
    }
    const choices = (recorded ?? []).map((volume) => ({ ...volume, ...chooseVolume(volume, selection) }));
    const selected = choices.filter(
      ({ choice, object }) => choice === "included" && object.status?.phase === "Bound",
    );
    const reason = isFailure(error) ? error.message : "The Kubernetes API does not respond";
    const missing = selected.map(({ claim, storageClass }) => ({ claim, storageClass, node: "", reason }));
    return {
      responds: false,
      isUnknown: recorded === undefined,
      foreign: choices.filter((one) => !selected.includes(one)).map(describeForeign),
      plan: { ...NO_CLAIMS, missing },
    };
  }
}

async function surveyCluster(
  { api, selection, signal }: SurveyRun,
  volumes: readonly ForeignVolume[],
): Promise<BackupSurvey> {
  const claims = await surveyClaims(api, selection, signal);
  const released = volumes
    .filter((volume) => !isOnDataDisk(volume) && claims.every(({ name }) => name !== volume.name))
    .map(({ claim, name, storageClass }) => ({
      claim: claims.some((one) => one.claim === claim) ? "unclaimed" : claim,
      storageClass,
      reason: `the PersistentVolume ${name} ${NO_CLAIM}`,
    }));
  const foreign = [...claims.filter(({ choice }) => choice !== "included").map(describeForeign), ...released];
  const plan = await planClaims(api, claims, signal);
  // Earlier backups may have the claims that an outdated checkout does not select.
  const others = claims.filter((one) => !isOnDataDisk(one));
  const names = new Set([...plan.names, ...others.map(({ claim }) => claim)]);
  for (const { claim, request } of claims) if (explainTemporary(request, selection)) names.delete(claim);
  const included = claims
    .filter(({ choice }) => choice === "included")
    .map((one) => ({
      claim: one.claim,
      node: "",
      ...(!isOnDataDisk(one) && { storageClass: one.storageClass }),
    }));
  if (names.size === 0) return { responds: true, foreign, plan, included };
  const definitions = (await readDefinitions(api, signal))
    .filter((one) => names.has(nameSaved(one)))
    .map(detachDefinition);
  const rank = ({ metadata, spec }: Node) =>
    definitions.some(({ node }) => node === metadata.name) ? -1 : spec.taints.length;
  const ready = (await list(api, Nodes, { signal }))
    .filter(isReady)
    .toSorted((one, other) => rank(one) - rank(other));
  const saved = { cluster: await readClusterUid(api, signal), definitions };
  return {
    responds: true,
    foreign,
    plan,
    included,
    saved,
    nodes: ready.map(({ metadata }) => metadata.name),
  };
}

function describeForeign({
  claim,
  storageClass,
  choice,
  reason,
}: ForeignVolume & Choice): BackupVolumes["foreign"][number] {
  return {
    claim,
    storageClass,
    ...(choice === "excluded" && { excluded: true }),
    ...(reason !== undefined && { reason }),
  };
}

/** The volumes of other storage classes in an etcd snapshot; undefined if they cannot be read there. */
async function listSnapshotVolumes(
  snapshot: Buffer,
  signal: AbortSignal,
): Promise<readonly ForeignVolume[] | undefined> {
  try {
    return await listForeignVolumes(
      createSnapshotApi(new EtcdHistory(extractDatabase(snapshot, "the backup")).keysAt()),
      signal,
    );
  } catch (error) {
    return ignoreFailure(error);
  }
}
