import { mkdir, rm } from "node:fs/promises";
import { join } from "node:path";
import type { BackupContents } from "../../formats/backup/contents.ts";
import type { BackupStorage } from "../../clients/storage/storage.ts";
import type { OpenedRun } from "../../cluster/change/change-castle.ts";
import { type CastleContext, labFoldersFor } from "../../cluster/context/context.ts";
import { findInfrastructure } from "../../cluster/hypervisor/infrastructure.ts";
import { assertRoot } from "../../cluster/hypervisor/lab.ts";
import { openCastleParts } from "../../cluster/tools/parts.ts";
import { openLabRegistry } from "../../cluster/config/platform-inputs.ts";
import { findRestic } from "../../cluster/tools/programs.ts";
import type { Finding } from "../../manifests/read/finding.ts";
import { ignoreFailure, isFailure } from "../../support/errors/failure.ts";
import { openRegistry } from "../../clients/registry/open-registry.ts";
import { runStep } from "../../support/journal/step.ts";
import { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { assertBootable, assertRunsCilium } from "../../lab/host-kernel.ts";
import { assertPrivileged } from "../../lab/privileges.ts";
import { sharedFolder } from "../../lab/machine/names.ts";
import { parseHistory } from "../../cluster/backup/take/read-etcd.ts";
import { localKubeconfig } from "../../cluster/infrastructure/client-config.ts";
import { withApiRetry } from "../../cluster/infrastructure/cluster-access.ts";
import { up } from "../../cluster/up/up.ts";
import type { RecoveryRun } from "../../cluster/backup/restore/recovery-run.ts";
import { findReleases } from "../../parts/releases.ts";
import type { Castle } from "../../spec/castle.ts";
import { known } from "../../spec/known.ts";
import { getLab, hasLabServices } from "../../spec/lab.ts";
import { readFreeBytes } from "../../support/disk-full.ts";
import { formatBytes } from "../../support/format.ts";
import { tryPoll } from "../../support/poll.ts";
import { openRestoreSource } from "../../cluster/backup/restore/open-repository.ts";
import {
  removeAbandonedCastle,
  toSecretValues,
  withThrowawayCastle,
} from "../backup/verify/throwaway-castle.ts";
import type { LocalRestic } from "../../cluster/backup/verify/verify-volumes.ts";
import {
  listSnapshotPods,
  measureImages,
  NODE_KEYS,
  type SnapshotPod,
} from "../../cluster/backup/files/saved-pods.ts";
import { type OpenRegistry, supplyImages } from "./supply-images.ts";
import { assertTwinFits, estimatePodMemory } from "./twin-memory.ts";
import { waitForTwinNetwork } from "./twin-network.ts";
import { createTwinSpec } from "./twin-spec.ts";
import { bindNewClaims, listUntestable, type TwinStorage } from "./twin-volumes-claims.ts";
import { redirectVolumes } from "./twin-volumes-snapshot.ts";
import {
  assertVolumesFit,
  createEmptyVolume,
  dropCopies,
  planVolumes,
  restoreVolumes,
  type TwinVolume,
} from "./twin-volumes.ts";
import { partSets } from "../../parts/part-sets.ts";

interface TwinRequest {
  readonly backup: BackupContents;
  readonly storage: BackupStorage;
  /** The claims that get their data, as in `backup.volumes.include`. */
  readonly volumes: readonly string[];
  /** By default the cluster's nodes, with the backup's versions. */
  readonly spec?: Castle;
  /** Whether the pods of a namespace will run; by default all do. */
  readonly runs?: (namespace: string) => boolean;
  /**
   * The caller has checked the memory. A hostPath volume without data stays as it is, because even an empty application
   * can show a problem of the upgrade.
   */
  readonly isUpgrade?: boolean;
  /** If the data does not fit or cannot be read, the twin goes without it, after a warning. */
  readonly isDataOptional?: boolean;
  /** A claim that the backup lacks gets an empty folder, as after a restore. By default, its pods wait. */
  readonly startsEmpty?: boolean;
  /** How to need less, after "or". */
  readonly hint: string;
}

export interface TwinPlan extends Pick<TwinRequest, "isUpgrade" | "isDataOptional" | "startsEmpty"> {
  readonly backup: BackupContents;
  readonly spec: Castle;
  readonly hasAllNodes: boolean;
  readonly volumes: readonly TwinVolume[];
  readonly pods: readonly SnapshotPod[];
  readonly images: readonly string[];
  /** Undefined: no volume gets data. */
  readonly source: Pick<LocalRestic, "repository" | "restic"> | undefined;
}

/** A lab with the images and the volumes' data, whose nodes are not created yet. */
export interface Twin {
  readonly run: OpenedRun;
  readonly context: CastleContext;
  /** The backup's snapshot, with the twin's volumes. */
  readonly snapshot: Buffer;
  readonly volumes: readonly TwinVolume[];
  readonly lostImages: readonly Finding[];
  /** @returns the images that their registries do not have */
  readonly supply: (images: readonly string[]) => Promise<readonly Finding[]>;
  /** Creates the nodes, and waits for their pod network. From then on, new claims get volumes. */
  readonly start: (overrides?: Partial<RecoveryRun>) => Promise<KubernetesApi>;
  /** After `start`: why a workload lacks data, by its name. */
  readonly listUntestable: () => Promise<ReadonlyMap<string, string>>;
}

const FOLDER = "twin";
const BIND_INTERVAL_MS = 2_000;

/** Also removes the twin of a killed run, whose memory and disk space would count as used. @throws CastleError lab/… */
export async function prepareHost(context: CastleContext, spec: Castle): Promise<void> {
  assertRoot(context);
  await assertPrivileged();
  assertBootable(spec.talos.version, () => "run the command without --rehearse");
  if (context.castle.network.cni === "cilium") await assertRunsCilium();
  await removeAbandonedCastle(context, { castle: spec, folder: FOLDER, command: "rehearsal" });
}

/**
 * Checks that this machine can run a twin of the backup. Creates nothing, and does not contact the cluster.
 * @throws CastleError lab/not-root, lab/kernel-too-old, parts/memory, lab/disk-full, backup/…
 */
export async function planTwin(context: CastleContext, request: TwinRequest): Promise<TwinPlan> {
  const { backup, storage, hint, runs = () => true } = request;
  const spec = request.spec ?? createTwinSpec(context.castle, findReleases(backup.manifest));
  await prepareHost(context, spec);
  const keys = parseHistory(backup.snapshot, "the backup").keysAt();
  const pods = listSnapshotPods(keys).filter(({ namespace }) => runs(namespace));
  if (request.isUpgrade !== true)
    assertTwinFits({ ...spec, network: context.castle.network }, estimatePodMemory(pods, spec), hint);
  const own = new Set(spec.nodes.map(({ name }) => NODE_KEYS + name));
  const volumes = await planVolumes(keys, backup.manifest, request.volumes, context.signal);
  const plan = {
    ...request,
    spec,
    volumes,
    pods,
    source: undefined,
    hasAllNodes: [...keys.keys()].every((key) => !key.startsWith(NODE_KEYS) || own.has(key)),
    images: [...new Set(pods.flatMap(({ images }) => images))].toSorted(),
  };
  try {
    const folder = findFolders(context, spec).states;
    const [free, imageBytes] = [await readFreeBytes(folder), measureImages(keys, pods)];
    assertVolumesFit(volumes, { nodes: spec.nodes.length, imageBytes, folder, free, hint });
    const copies = volumes.flatMap(({ copy }) => copy ?? []);
    if (copies.length === 0) return plan;
    const repository = await openRestoreSource(storage, backup, copies);
    return { ...plan, source: { repository, restic: await findRestic(context) } };
  } catch (error) {
    return omitData(context, plan, error);
  }
}

/** @throws the error, unless the data is optional */
function omitData({ report, signal }: CastleContext, plan: TwinPlan, error: unknown): TwinPlan {
  if (plan.isDataOptional !== true || !isFailure(error) || signal.aborted) throw error;
  const { code, message, hint = "castle backup verify" } = error;
  report({ type: "warning", message: `Continuing without volume data. ${message}`, hint });
  const reason = code.endsWith("/disk-full")
    ? "this machine has too little disk space"
    : "the backup could not be read";
  return { ...plan, source: undefined, volumes: dropCopies(plan.volumes, reason) };
}

function findFolders(context: CastleContext, spec: Castle) {
  return labFoldersFor(context, known(getLab(spec)).lab);
}

/** Runs work on the twin, and then removes it with its data. */
export function withTwin<T>(
  context: CastleContext,
  plan: TwinPlan,
  options: { readonly command: string; readonly timeout: number | undefined; readonly installTools: boolean },
  work: (twin: Twin) => Promise<T>,
): Promise<T> {
  const { backup, spec, images } = plan;
  const throwaway = { ...options, castle: spec, folder: FOLDER, verb: "rehearse" };
  return withThrowawayCastle(context, throwaway, async (run, own) => {
    const folder = sharedFolder(findFolders(context, spec).state);
    const filling = { ...context, signal: run.signal };
    const volumes = await fillVolumes(filling, plan, folder).catch((error: unknown) =>
      fillVolumes(filling, omitData(filling, plan, error), folder),
    );
    const redirected = volumes.filter(
      ({ isHostPath, reason }) => reason === undefined || isHostPath !== true || plan.isUpgrade !== true,
    );
    const snapshot = redirectVolumes(backup.snapshot, redirected, plan.hasAllNodes);
    const registries = {
      source: await chooseSource(context, run),
      lab: await openLabRegistry(run.infrastructure, spec.network, run.signal),
    };
    const supply = (wanted: readonly string[]) => supplyImages(run, wanted, registries);
    const { lostImages } = await runStep(
      context.report,
      { id: "twin-images", title: "Images for the twin" },
      async () => {
        const lost = await supply(images);
        return { lostImages: lost, incomplete: lost.length > 0, detail: `${images.length} images` };
      },
    );
    await run.store.put(toSecretValues(backup.secrets));

    const ended = new AbortController();
    const signal = AbortSignal.any([run.signal, ended.signal]);
    let started: { storage: TwinStorage; api: KubernetesApi; binding: Promise<void> } | undefined;
    const start = async (overrides: Partial<RecoveryRun> = {}) => {
      await up({ ...run, snapshot, ...overrides });
      const api = new KubernetesApi(await localKubeconfig(run, known(await run.store.get("kubeconfig"))));
      const storage = { api, volumes, folder, taken: backup.manifest.taken, signal };
      started = { storage, api, binding: keepBinding(run, storage) };
      await withApiRetry(run, () => waitForTwinNetwork(run, api));
      return api;
    };
    try {
      return await work({
        run,
        context: own,
        snapshot,
        volumes,
        lostImages,
        supply,
        start,
        listUntestable: () => listUntestable(known(started).storage),
      });
    } finally {
      ended.abort();
      await started?.binding;
      started?.api.close();
    }
  });
}

async function fillVolumes(
  context: CastleContext,
  { volumes, source, startsEmpty = false }: TwinPlan,
  folder: string,
): Promise<readonly TwinVolume[]> {
  await rm(folder, { recursive: true, force: true });
  await mkdir(folder, { mode: 0o700 });
  for (const { claim, copy, reason } of volumes)
    if (copy === undefined && (reason === undefined || startsEmpty))
      await createEmptyVolume(join(folder, claim));
  if (source === undefined) return volumes;
  const id = "twin-volumes";
  await runStep(context.report, { id, title: "Volumes for the twin" }, async () => {
    await restoreVolumes({ ...context, ...source, step: id }, volumes, folder);
    const restored = volumes.filter(({ reason }) => reason === undefined);
    const total = restored.reduce((sum, { bytes }) => sum + bytes, 0);
    return { detail: `${restored.length} of ${volumes.length} claims, ${formatBytes(total)}` };
  });
  return volumes;
}

/** Ends with the signal. The API is down at times, for example during an upgrade. */
async function keepBinding({ report }: OpenedRun, storage: TwinStorage): Promise<void> {
  const { signal } = storage;
  const bind = () => bindNewClaims(storage).then(() => undefined, ignoreFailure);
  await tryPoll(bind, { interval: BIND_INTERVAL_MS, timeout: Infinity, signal }).catch((error: unknown) => {
    if (!signal.aborted) report({ type: "warning", message: `New claims get no volumes: ${String(error)}` });
  });
}

/** Where the cluster's nodes pull from: a lab serves its own, loaded and public images as a mirror. */
async function chooseSource(context: CastleContext, twin: OpenedRun): Promise<OpenRegistry> {
  const { castle, env: environment, signal } = context;
  if (!hasLabServices(castle)) return async (image) => openRegistry(image, { environment });
  const running = await findInfrastructure(context);
  for (const set of running === undefined ? partSets(castle) : []) {
    const images = await openCastleParts(context, castle).images([set]).catch(ignoreFailure);
    if (images !== undefined) await twin.infrastructure.lab?.call("images", { images });
  }
  const registry = await openLabRegistry(running ?? twin.infrastructure, castle.network, signal);
  return async (image) => registry.asMirrorOf(image.registry);
}
