/* What storage systems do when their objects are older than their disks: docs/concepts/decisions/restore-and-storage-systems.md. */
import type { Keys } from "../../../clients/etcd/history.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import type { CastleRun } from "../../../cluster/infrastructure/castle-run.ts";
import type { Effect } from "../../../cluster/infrastructure/effects.ts";
import { listAdoptedDisks } from "../../../cluster/infrastructure/data-disks.ts";
import type { NodeClients } from "../../../cluster/infrastructure/node-clients.ts";
import { type RestoreTargets, selectByState } from "../survey-nodes.ts";
import { describeUnlistedNodes, readLonghornDisks } from "./longhorn-disks.ts";
import { readLonghorn, type LonghornObjects } from "./longhorn-objects.ts";
import { deletesOrphans, findNewerVolumeRisks } from "./longhorn-orphans.ts";
import { compareLonghorn, findVolumeRisks } from "./longhorn.ts";
import { findMayastorRisks, readMayastor, type MayastorObjects } from "./mayastor.ts";
import type { DiskSurvey } from "./node-folders.ts";
import type { Risk } from "./risk.ts";
import { findCephRisks, readCephClusters, type CephCluster } from "./rook.ts";
import { encodeEdits } from "./stored-objects.ts";

export async function readStorageObjects(keys: Keys, signal: AbortSignal): Promise<StorageObjects> {
  const [ceph, mayastor] = await Promise.all([readCephClusters(keys, signal), readMayastor(keys, signal)]);
  return { longhorn: readLonghorn(keys), ceph, mayastor };
}
export interface StorageObjects {
  readonly longhorn: LonghornObjects | undefined;
  readonly ceph: readonly CephCluster[] | undefined;
  readonly mayastor: MayastorObjects;
}

export interface StorageSource {
  readonly keys: Keys;
  readonly backup: StorageObjects;
  /** Undefined if the cluster's etcd cannot be read. */
  readonly live: StorageObjects | undefined;
  readonly taken: Date;
  /** A wrong clock may have set `taken`. */
  readonly isDateInDoubt?: boolean;
  readonly acceptDataLoss: boolean;
  /** The `accepted` of the plan, once there is one. --accept-data-loss covers no other risk. */
  readonly planned?: readonly string[] | undefined;
}

export interface StorageCheck {
  /** The values to replace in the snapshot, by their keys. */
  readonly values: ReadonlyMap<string, Buffer>;
  /** By claim, where the disks show it: whether none has its data. */
  readonly isEmpty: ReadonlyMap<string, boolean>;
  readonly unreadDisks: number;
  readonly notes: readonly string[];
  readonly effects: readonly Effect[];
  readonly refusals: readonly CastleError[];
  /** The messages of the risks that --accept-data-loss covers. */
  readonly accepted: readonly string[];
}

const NOTHING: StorageCheck = {
  values: new Map(),
  isEmpty: new Map(),
  unreadDisks: 0,
  notes: [],
  effects: [],
  refusals: [],
  accepted: [],
};

/** Whether Longhorn may delete the folders that the backup does not name. */
export function mayDeleteOrphans({ backup, live }: StorageSource): boolean {
  const deletes = deletesOrphans({ backup: backup.longhorn, live: live?.longhorn });
  return deletes ?? backup.longhorn?.nodes.length !== 0;
}

/** Compares the backup's objects of Longhorn, Rook and Mayastor with the disks. Changes nothing. */
export async function checkStorage(
  run: CastleRun,
  clients: NodeClients,
  source: StorageSource,
  targets: RestoreTargets,
): Promise<StorageCheck> {
  const { longhorn, ceph, mayastor } = source.backup;
  const hasNone = longhorn?.nodes.length === 0 && ceph?.length === 0 && !mayastor.isInstalled;
  if (hasNone && !mayDeleteOrphans(source)) return NOTHING;
  const survey = { ...run, ...targets, clients, blank: await listBlankNodes(run, targets) };
  const off = selectByState(targets.nodes, "off").map(({ name }) => name);
  const hasDisks = (name: string) =>
    ceph?.length !== 0 || longhorn?.nodes.some(({ metadata }) => metadata.name === name);
  if (off.some(hasDisks)) {
    const note = `castle compares the storage system's objects with its disks once it has started ${off.join(", ")}, and stops before it removes etcd's data if it finds a risk that this plan does not name.`;
    return { ...NOTHING, ...judge(findObjectRisks(source), source, [note]) };
  }
  const { risks, notes, ...found } = await checkLonghorn(survey, source);
  const isBlank = survey.blank.length === targets.nodes.length;
  const others = isBlank ? [] : [...findObjectRisks(source), ...(await findDiskRisks(survey, source))];
  return { ...found, ...judge([...risks, ...others], source, notes) };
}

async function checkLonghorn(survey: DiskSurvey, source: StorageSource) {
  const { keys, live } = source;
  const { longhorn } = source.backup;
  if (longhorn === undefined || longhorn.nodes.length === 0) return { ...NOTHING, risks: [] };
  const known = [...keys.keys()].flatMap((key) => /^\/registry\/minions\/(.+)/.exec(key)?.[1] ?? []);
  const nodes = [...(live?.longhorn?.nodes ?? []), ...longhorn.nodes];
  const disks = await readLonghornDisks(survey, { ...longhorn, nodes }, known);
  const { edits, ...compared } = compareLonghorn(longhorn, disks, live?.longhorn, source);
  const values = encodeEdits(keys, edits);
  if (values === undefined) return { ...NOTHING, risks: [describeUnreadable("edit Longhorn's")] };
  const notes = [...compared.notes, ...describeUnlistedNodes(survey, nodes)];
  return {
    ...compared,
    notes,
    values,
    unreadDisks: disks.filter(({ problem }) => problem !== undefined).length,
  };
}

async function listBlankNodes(run: CastleRun, { nodes }: RestoreTargets): Promise<readonly string[]> {
  const missing = selectByState(nodes, "missing");
  const kept = await listAdoptedDisks(run, missing).catch(ignoreFailure);
  return missing.flatMap(({ name }) => (kept?.every(({ node }) => node !== name) ? name : []));
}

async function findDiskRisks(survey: DiskSurvey, { backup, live }: StorageSource): Promise<readonly Risk[]> {
  const risks = (backup.ceph ?? []).map((cluster) =>
    findCephRisks(
      survey,
      cluster,
      live?.ceph?.find(({ metadata }) => metadata.uid === cluster.metadata.uid),
    ),
  );
  return (await Promise.all(risks)).flat();
}

/** Returns the risks that the disks do not show, by comparing the backup's objects with the cluster's. */
function findObjectRisks({ backup, live }: StorageSource): readonly Risk[] {
  return [
    ...(backup.longhorn === undefined
      ? [describeUnreadable("read Longhorn's")]
      : findVolumeRisks(backup.longhorn.volumes, live?.longhorn?.volumes ?? [])),
    ...findNewerVolumeRisks({ backup: backup.longhorn, live: live?.longhorn }),
    ...(backup.ceph === undefined ? [describeUnreadable("read Rook's")] : []),
    ...findMayastorRisks(backup.mayastor, live?.mayastor),
  ];
}

function describeUnreadable(action: string): Risk {
  return {
    message: `castle cannot ${action} objects in the backup. If they no longer match the disks, volumes may lose their data`,
    hint: "save the replicas with castle talosctl -- -n NODE copy PATH FOLDER",
    otherwise: "restore the objects as they are",
  };
}

function judge(risks: readonly Risk[], { acceptDataLoss, planned }: StorageSource, notes: readonly string[]) {
  const covered = risks.filter(({ message }) => acceptDataLoss && (planned?.includes(message) ?? true));
  const accepted = covered.map(({ message }) => message);
  return {
    accepted,
    notes: [...notes, ...accepted.map((message) => `${message}.`)],
    effects: risks.flatMap(({ effects = [] }) => effects),
    refusals: risks
      .filter((risk) => !covered.includes(risk))
      .map(acceptDataLoss ? toUnplannedError : toError),
  };
}

function toUnplannedError({ message, hint, otherwise }: Risk): CastleError {
  return new CastleError("backup/data-loss", {
    message: `${message}. The plan did not name this, so castle stopped`,
    hint: `${hint}; or run the same command again, which makes a new plan, to ${otherwise}`,
  });
}

function toError({ message, hint, otherwise }: Risk): CastleError {
  return new CastleError("backup/data-loss", {
    message,
    hint: `${hint}; or add --accept-data-loss to ${otherwise}`,
  });
}
