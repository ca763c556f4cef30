import { randomBytes } from "node:crypto";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import type { BackupStorage } from "../../../clients/storage/storage.ts";
import { known } from "../../../spec/known.ts";
import { readReplaceableRecord } from "../../../clients/secrets/record.ts";
import type { SecretStore } from "../../../clients/secrets/store.ts";
import { clusterIdentity } from "../../../clients/talos/cluster-identity.ts";
import { type Lineage, lineageShape } from "../../../formats/backup/lineage.ts";
import { deriveLineage, nameHypervisor, type Origin } from "../../../formats/backup/origin.ts";
import { controlPlanes } from "../../../spec/control-planes.ts";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import { Secret } from "../../../support/secret.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { queryRunningCluster } from "../../infrastructure/cluster-access.ts";
import { type Effect, hasEffect, selectAffected } from "../../infrastructure/effects.ts";
import { readBundles } from "../../infrastructure/generation.ts";
import type { Reader } from "../files/origin.ts";
import { readClusterLineage, writeClusterLineage } from "./cluster-record.ts";
import { findStaleLocation } from "./stale-location.ts";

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
export async function recallLineage(run: RecallRun): Promise<RecalledLineage> {
  const read = async (api: KubernetesApi, signal: AbortSignal) => ({
    own: await readClusterLineage(api, signal),
  });
  const found = await queryRunningCluster(run, read).catch(ignoreFailure);
  return { lineage: found?.own ?? (await readLineage(run)), responds: found !== undefined };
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
 * already if only the endpoint has changed. If they are all new, the former ones may still run, so a lineage starts.
 */
export async function followHosts(run: WritingRun, effects: readonly Effect[]): Promise<void> {
  const [stored, hypervisor] = [await readStoredLineage(run.store), nameHypervisor(run.castle)];
  if (stored === undefined || stored.hypervisor === hypervisor || hasEffect(effects, "restore-etcd")) return;
  const planes = controlPlanes(run.castle);
  const isNew =
    selectAffected(planes, effects, "join").length === planes.length && !hasEffect(effects, "delete-etcd");
  await saveLineage(run.store, isNew ? startLineage(run, { lineage: stored.id }) : { ...stored, hypervisor });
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
  const isSame =
    own?.id === source.lineage && own.hypervisor === hypervisor && (isInPlace || hypervisor !== "none");
  const lineage = isSame ? own : startLineage(run, { lineage: source.lineage, counter: source.counter ?? 0 });
  await saveLineage(run.store, lineage);
  return lineage;
}

/**
 * The schedule's Job cannot write to the store, so this copies the cluster's lineage there.
 * @param confirmed a location that is new for the schedule. It need not have the last backup
 */
export async function prepareSchedule(
  run: CastleRun,
  api: KubernetesApi,
  confirmed: BackupStorage | undefined,
): Promise<void> {
  const { castle, store, report, signal } = run;
  const own = known((await readClusterLineage(api, signal)) ?? (await readLineage(run)));
  const stale = confirmed && (await findStaleLocation({ storage: confirmed, castle: castle.name }, own));
  const lineage = { ...own, hypervisor: nameHypervisor(castle), ...(stale && { last: undefined }) };
  if (stale !== undefined) {
    const hint = "the earlier backups stay where they are; --from PLACE reads them";
    report({ type: "warning", message: `${stale.message}. New backups go there all the same`, hint });
    await writeClusterLineage(api, lineage, signal);
  }
  if (stale !== undefined || (await readStoredLineage(store))?.id !== lineage.id)
    await saveLineage(store, lineage);
}
