import { randomBytes } from "node:crypto";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { known } from "../../../spec/known.ts";
import { readReplaceableRecord } from "../../../clients/secrets/record.ts";
import type { SecretStore } from "../../../clients/secrets/store.ts";
import { clusterIdentity } from "../../../clients/talos/cluster-identity.ts";
import { type Lineage, lineageShape } from "../../../formats/backup/lineage.ts";
import { deriveLineage, isLab, nameHypervisor, type Origin } from "../../../formats/backup/origin.ts";
import { controlPlanes } from "../../../spec/control-planes.ts";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import { Secret } from "../../../support/secret.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { queryRunningCluster } from "../../infrastructure/cluster-access.ts";
import { type Effect, hasEffect, selectAffected } from "../../infrastructure/effects.ts";
import { readBundles } from "../../infrastructure/generation.ts";
import type { Reader } from "../files/origin.ts";
import { readClusterLineage, writeClusterLineage } from "./cluster-record.ts";

/* The running cluster knows its lineage. The secret store answers while it is down, and for a new etcd. */

export interface LineageRun extends Pick<CastleRun, "castle"> {
  readonly store: Pick<SecretStore, "get" | "list">;
}

type WritingRun = Pick<CastleRun, "castle" | "store">;

export type RecallRun = Pick<CastleRun, "castle" | "infrastructure" | "store" | "signal">;

export function readStoredLineage(store: Pick<SecretStore, "get">): Promise<Lineage | undefined> {
  return readReplaceableRecord(store, "backup-lineage", lineageShape);
}

export function saveLineage(store: Pick<SecretStore, "put">, lineage: Lineage): Promise<void> {
  return store.put({ "backup-lineage": new Secret(JSON.stringify(lineage)) });
}

/** From the store; undefined if that has no cluster. */
export async function readLineage({ castle, store }: LineageRun): Promise<Lineage | undefined> {
  const [stored, bundle] = [await readStoredLineage(store), await store.get("talos-secrets")];
  const hypervisor = nameHypervisor(castle);
  if (stored !== undefined || bundle === undefined) return stored;
  return { id: deriveLineage({ cluster: clusterIdentity(bundle).id, hypervisor }), hypervisor };
}

export interface RecalledLineage {
  readonly lineage: Lineage | undefined;
  readonly responds: boolean;
}

/** From the cluster if it responds and has a record, and otherwise from the store. */
export async function recallLineage(
  run: Omit<RecallRun, "infrastructure"> & {
    readonly infrastructure?: RecallRun["infrastructure"] | undefined;
  },
): Promise<RecalledLineage> {
  const { infrastructure } = run;
  if (infrastructure === undefined) return { lineage: await readLineage(run), responds: false };
  const found = await queryRunningCluster({ ...run, infrastructure }, async (api, signal) => ({
    own: await readClusterLineage(api, signal),
  })).catch(ignoreFailure);
  return { lineage: await reconcileLineage(run, found?.own), responds: found !== undefined };
}

/** The cluster's own record counts, unless it has come with a restored etcd, and the restore has started another lineage. */
async function reconcileLineage(run: LineageRun, own: Lineage | undefined): Promise<Lineage | undefined> {
  const [stored, hypervisor] = [await readLineage(run), nameHypervisor(run.castle)];
  if (own === undefined || stored?.parent === undefined || stored.id === own.id) return own ?? stored;
  const isRestored = stored.parent.lineage === own.id || own.hypervisor !== hypervisor;
  return isRestored && stored.hypervisor === hypervisor ? stored : own;
}

/** Whether new machines for this castle.yaml cannot have earlier ones of the lineage running beside them. */
export function isAlone({ castle }: Pick<CastleRun, "castle">, lineage: Lineage): boolean {
  const hypervisor = nameHypervisor(castle);
  return (
    lineage.hypervisor === hypervisor || (lineage.isDown === true && isLab(lineage) === isLab({ hypervisor }))
  );
}

/** @param recalled by default the store's */
export async function readReader(run: LineageRun, recalled?: Lineage): Promise<Reader> {
  const { id, parent } = recalled ?? (await readLineage(run)) ?? {};
  const clusters = (await readBundles(run.store)).map((bundle) => clusterIdentity(bundle).id);
  return { lineage: id, parent, clusters, hypervisor: nameHypervisor(run.castle) };
}

export function startLineage(
  { castle }: Pick<CastleRun, "castle">,
  parent: NonNullable<Lineage["parent"]>,
): Lineage {
  return { id: randomBytes(8).toString("hex"), parent, hypervisor: nameHypervisor(castle) };
}

/**
 * Call this before a change. If castle.yaml names other hosts than the record, the machines tell why: the cluster has them
 * already if only the endpoint has changed. If they are all new, a lineage starts, unless castle has deleted the former ones.
 */
export async function followHosts(run: WritingRun, effects: readonly Effect[]): Promise<void> {
  const [stored, hypervisor] = [await readStoredLineage(run.store), nameHypervisor(run.castle)];
  if (stored === undefined || hasEffect(effects, "restore-etcd")) return;
  const planes = controlPlanes(run.castle);
  const affectsAll = (kind: "join" | "delete-machine") =>
    selectAffected(planes, effects, kind).length === planes.length;
  const isDown = (affectsAll("delete-machine") && !affectsAll("join")) || undefined;
  if (stored.hypervisor === hypervisor && stored.isDown === isDown) return;
  const isNew = affectsAll("join") && !hasEffect(effects, "delete-etcd") && !isAlone(run, stored);
  await saveLineage(
    run.store,
    isNew ? startLineage(run, { lineage: stored.id }) : { ...stored, hypervisor, isDown },
  );
}

/**
 * A restore starts a lineage, unless a cluster gets its own backup on its own hosts, where no earlier machines can remain.
 * @param isInPlace its nodes have a cluster. Physical machines have no other sign of being the same
 */
export async function chooseRestoredLineage(
  run: RecallRun,
  source: Origin,
  isInPlace: boolean,
): Promise<Lineage> {
  const hypervisor = nameHypervisor(run.castle);
  // A restored copy's store may have got the original's record, so only the cluster can tell that just its endpoint is new.
  const running = isInPlace
    ? await queryRunningCluster(run, readClusterLineage).catch(ignoreFailure)
    : undefined;
  const own = running ? { ...running, hypervisor } : await readLineage(run);
  const isSame = own?.id === source.lineage && isAlone(run, own) && (isInPlace || hypervisor !== "none");
  const lineage = isSame
    ? { ...own, hypervisor, isDown: undefined }
    : startLineage(run, { lineage: source.lineage, counter: source.counter ?? 0 });
  await saveLineage(run.store, lineage);
  return lineage;
}

/** The schedule's Job can neither read nor write the store, so this gives the store and the cluster the same lineage. */
export async function syncLineage(run: CastleRun, api: KubernetesApi): Promise<Lineage> {
  const own = await readClusterLineage(api, run.signal);
  const lineage = { ...known(await reconcileLineage(run, own)), hypervisor: nameHypervisor(run.castle) };
  if (own !== undefined && own.id !== lineage.id) await writeClusterLineage(api, lineage, run.signal);
  if ((await readStoredLineage(run.store))?.id !== lineage.id) await saveLineage(run.store, lineage);
  return lineage;
}
