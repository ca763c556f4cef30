import { abortAfter } from "../../../support/abort-after.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import { createSnapshotApi } from "../../../clients/etcd/objects.ts";
import { readEtcd } from "../take/read-etcd.ts";
import { readLastWipe } from "../restore/saved-claims.ts";
import { isExcluded } from "../volumes/selection.ts";
import type { CastleContext } from "../../context/context.ts";
import { openSecretStore } from "../../secrets/secret-store.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { withClusterAccess } from "../../infrastructure/cluster-access.ts";
import { listDataDisks } from "../../infrastructure/data-disks.ts";
import { isLostWith, locateVolumes } from "../../volumes/locations.ts";
import type { LocatedVolume } from "../../../formats/home/volume-record.ts";
import {
  type DoomedData,
  explainSilence,
  listHolders,
  NOTHING_TO_SAVE,
  type SaveFindings,
} from "./doomed-data.ts";
import { examineFolders } from "./examine-folders.ts";
import type { Obstacle, Unsaved } from "./not-saved.ts";
import { readSystemDisks, type SystemDiskState } from "../loss/system-disks.ts";
import { readRecordedState } from "../loss/volume-record.ts";

type Disks = ReadonlyMap<string, SystemDiskState>;

const NO_API = "the Kubernetes API does not respond";
const ETCD_TIMEOUT_MS = 20_000;

/** Without the Kubernetes API nothing can be saved. This finds out whether there is anything that would have to be. */
export async function examineSilent(
  context: CastleContext,
  run: CastleRun | undefined,
  doomed: DoomedData,
): Promise<SaveFindings> {
  const store = run?.store ?? openSecretStore(context);
  const read = (name: "talos-secrets" | "kubeconfig") => store.get(name).catch(ignoreFailure);
  const hasNeverRun = (await read("talos-secrets")) !== undefined && (await read("kubeconfig")) === undefined;
  if (hasNeverRun || doomed.plan.hasSaved === true) return NOTHING_TO_SAVE;
  const [disks, state, wipe] = await Promise.all([
    readSystemDisks(context, run),
    readRecordedState(context),
    readLastWipe({ store }).catch(ignoreFailure),
  ]);
  // An interrupted command has passed this check, and no cluster has run on the nodes since.
  const isWiped = state === "wiped" || wipe !== undefined;
  const saved = doomed.lost.flatMap(({ claim }) => {
    const save = wipe?.[claim];
    return save === undefined ? [] : { claim, ...save };
  });
  const unsaved = [
    ...(isWiped ? [] : await findLost(context, run, { doomed, disks, isFinal: state === "stopped" })),
    ...(await findOverwritten(context, run, doomed, disks)),
  ];
  return { readable: [], saved, unsaved };
}

interface Known {
  readonly doomed: DoomedData;
  readonly disks: Disks;
  /** The volumes were recorded when the cluster stopped, so there are no others. */
  readonly isFinal: boolean;
}

async function findLost(
  context: CastleContext,
  run: CastleRun | undefined,
  { doomed, disks, isFinal }: Known,
): Promise<readonly Unsaved[]> {
  const { erased } = doomed;
  const present = erased.filter((node) => disks.get(node) !== "gone");
  if (present.length === 0) return [];
  const exact = run && (await readEtcdVolumes(run));
  const volumes = exact?.filter((one) => one.place === "nodes" && isLostWith(one, erased)) ?? doomed.lost;
  const names = volumes
    .filter((one) => one.claim !== "unclaimed" && isWanted(context, one))
    .flatMap((one) => (listHolders(one, erased, disks).length > 0 ? one.claim : []));
  if (names.length === 0 && exact === undefined && !isFinal)
    names.push(`any volume on ${present.join(", ")}`);
  const obstacle: Obstacle = explainSilence(present, disks) ?? {
    reason: doomed.problem?.replace(/^The/, "the") ?? NO_API,
    hint: "bring the API back: castle doctor shows what is wrong. If etcd is lost, castle restore reverts it to a backup, and keeps the volumes",
  };
  const inventory = exact && { volumes: exact, folders: [], systemMounts: [], ready: [] };
  const folders = run && inventory && (await examineFolders(run, doomed.kept, inventory, () => obstacle));
  return [...names.map((name) => ({ ...obstacle, name })), ...(folders?.unsaved ?? [])];
}

/** A data disk and a file server keep their data without a machine. */
async function findOverwritten(
  context: CastleContext,
  run: CastleRun | undefined,
  { overwritten, plan }: DoomedData,
  disks: Disks,
): Promise<readonly Unsaved[]> {
  if (overwritten.length === 0) return [];
  const hasMachines = [...disks.values()].some((state) => state !== "gone");
  const dataDisks = run && (await listDataDisks(run).catch(ignoreFailure));
  const mayHaveData = { nodes: hasMachines, "data-disk": run && dataDisks?.length !== 0, external: true };
  const hint = "restore without --overwrite-volumes first, which brings the API back";
  return overwritten.flatMap((claim) => {
    const volume = plan.backupVolumes?.volumes.find((one) => one.claim === claim) ?? {
      claim,
      place: "nodes",
    };
    return mayHaveData[volume.place] === true && isWanted(context, volume)
      ? { name: claim, reason: NO_API, hint }
      : [];
  });
}

function isWanted({ castle }: CastleContext, { claim, storageClass = "" }: LocatedVolume): boolean {
  return !isExcluded({ claim, storageClass }, castle.backup.volumes);
}

/** etcd can be read without the API, and without a quorum. Undefined: no member responds. */
async function readEtcdVolumes(run: CastleRun): Promise<readonly LocatedVolume[] | undefined> {
  const signal = abortAfter(run.signal, ETCD_TIMEOUT_MS);
  try {
    const { history } = await withClusterAccess(run, ({ clients }) => readEtcd(run.castle, clients, signal));
    return await locateVolumes(createSnapshotApi(history.keysAt()), signal);
  } catch (error) {
    if (!(error instanceof CastleError) || run.signal.aborted) throw error;
    return undefined;
  }
}
