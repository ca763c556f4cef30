import { groupBy } from "es-toolkit";
import pMap from "p-map";
import { z } from "zod";
import { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { applyObjects, PARALLEL_CALLS } from "../../../clients/kubernetes/apply.ts";
import { ownSecret } from "../../../clients/kubernetes/castle-secrets.ts";
import { readRevision } from "../../../clients/kubernetes/helm.ts";
import { decodeSecret, Secrets } from "../../../clients/kubernetes/model/core.ts";
import { DaemonSets, Deployments, StatefulSets } from "../../../clients/kubernetes/model/workload.ts";
import type { Bootstrap, BootstrapChart, BootstrapManifest } from "../../../spec/castle.ts";
import { find, listMetadata } from "../../../clients/kubernetes/model/read.ts";
import { objectName } from "../../../clients/kubernetes/object.ts";
import type { Metadata } from "../../../clients/kubernetes/model/meta.ts";
import { parseJson } from "../../../support/json.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { withApiRetry } from "../../infrastructure/cluster-access.ts";
import { applyBootstrap, type Cluster, ensureNamespace, type InstallRun } from "./install.ts";
import { describeBootstrap, findManager, hash, readObjects, RELEASE_NAME } from "./plan.ts";
import { RECORD, itemShape, type Item, type Installed } from "../../../formats/cluster/bootstrap-record.ts";

interface ListPlan {
  /** For each entry, the part that must be applied. */
  readonly due: readonly Bootstrap[];
  readonly record: Installed;
}

type PlanRun = Pick<CastleRun, "castle" | "signal">;

const nameRelease = ({ namespace, release }: BootstrapChart) => `release ${namespace}/${release}`;
const nameObject = (object: BootstrapManifest) => `${object.apiVersion} ${objectName(object)}`;

/** What the cluster has of an object or a release. */
interface Presence {
  readonly exists: boolean;
  /** Flux, Argo CD, or the owner's own `helm upgrade` has taken it over. */
  readonly isTakenOver: boolean;
}

/**
 * Finds what `up` must apply. Only an object or release that is new or has changed in castle.yaml is looked at:
 *
 * - If the cluster lacks it, or has castle's own, it is applied.
 * - If someone else has installed it, or has taken it over, it is recorded as "found" and left alone.
 *
 * So a chart that the owner has uninstalled stays uninstalled, until its entry in castle.yaml changes.
 */
export async function planBootstrapList({ castle, signal }: PlanRun, api: KubernetesApi): Promise<ListPlan> {
  const entries = castle.bootstrap ?? [];
  const last = await readRecord(api, signal);
  const objects = await planObjects(api, entries, last, signal);
  const charts = await pMap(
    entries.flatMap(({ chart }) => chart ?? []),
    async (chart) =>
      [nameRelease(chart), await planChart(api, chart, last[nameRelease(chart)], signal)] as const,
    { concurrency: PARALLEL_CALLS },
  );
  const record = { ...objects, ...Object.fromEntries(charts) };
  const isDue = (name: string) => record[name]?.state === "pending";
  const due = entries.map(({ manifests, chart }) => ({
    manifests: manifests.filter((object) => isDue(nameObject(object))),
    chart: chart && isDue(nameRelease(chart)) ? chart : undefined,
  }));
  return { due, record };
}

async function readRecord(api: KubernetesApi, signal: AbortSignal): Promise<Installed> {
  const secret = await find(api, Secrets, { ...RECORD, signal });
  const saved = parseJson((secret && decodeSecret(secret)["items"]) ?? "");
  return z.record(z.string(), itemShape).safeParse(saved).data ?? {};
}

async function planObjects(
  api: KubernetesApi,
  entries: readonly Bootstrap[],
  last: Installed,
  signal: AbortSignal,
): Promise<Installed> {
  // A later entry may override an object of an earlier one, so the hash covers all versions of it.
  const versions = groupBy(
    entries.flatMap(({ manifests }) => manifests),
    nameObject,
  );
  const record: Installed = {};
  const changed: BootstrapManifest[] = [];
  for (const [name, all] of Object.entries(versions)) {
    const before = last[name];
    if (before !== undefined && isSettled(before, all)) record[name] = before;
    else changed.push(...all.slice(-1));
  }
  const found = await readObjects(api, changed, signal);
  for (const [index, name] of changed.map(nameObject).entries()) {
    const isTakenOver = findManager([found[index]], { helm: true }) !== undefined;
    record[name] = decide(last[name], versions[name], { exists: found[index] !== undefined, isTakenOver });
  }
  return record;
}

async function planChart(
  api: KubernetesApi,
  chart: BootstrapChart,
  before: Item | undefined,
  signal: AbortSignal,
): Promise<Item> {
  if (before !== undefined && isSettled(before, chart)) return before;
  const [workloads, revision] = await Promise.all([
    listWorkloads(api, chart, signal),
    readRevision(api, chart, signal),
  ]);
  // For example, castle has left revision 2, and Helm now has revision 3.
  const isUpgraded = before?.state === "applied" && before.revision !== revision?.version;
  return decide(before, chart, {
    exists: revision !== undefined || workloads.length > 0,
    isTakenOver: isUpgraded || findManager(workloads) !== undefined,
  });
}

/** An earlier run has finished with this very content. */
function isSettled({ state, hash: recorded }: Item, content: unknown): boolean {
  return state !== "pending" && recorded === hash(content);
}

function decide(before: Item | undefined, content: unknown, { exists, isTakenOver }: Presence): Item {
  const isOwn = before !== undefined && before.state !== "found" && !isTakenOver;
  return { hash: hash(content), state: !exists || isOwn ? "pending" : "found" };
}

/** Also those of the same application from plain manifests, or from Argo CD, which leaves no Helm release. */
async function listWorkloads(
  api: KubernetesApi,
  { release, namespace }: BootstrapChart,
  signal: AbortSignal,
) {
  const lists = await Promise.all(
    [DaemonSets, Deployments, StatefulSets].map((kind) => listMetadata(api, kind, { namespace, signal })),
  );
  return lists.flat().filter(({ metadata }) => listReleaseNames(metadata).includes(release));
}

function listReleaseNames({ name, labels, annotations }: Metadata) {
  if (RELEASE_NAME in annotations) return [annotations[RELEASE_NAME]];
  return [name, labels["app.kubernetes.io/instance"], labels["app.kubernetes.io/part-of"]];
}

/** One text for each chart, and for the objects of each entry. */
export function describeEntries(entries: readonly Bootstrap[]): readonly string[] {
  return entries.flatMap(({ manifests: [first, ...more], chart }) => [
    ...(first === undefined
      ? []
      : [`${objectName(first)}${more.length === 0 ? "" : ` and ${more.length} more`}`]),
    ...describeBootstrap({ manifests: [], chart }),
  ]);
}

/**
 * Applies what is due, in the order of the list. It waits for the kinds and webhooks that an entry needs, and not for pods.
 * @returns a human-readable summary
 * @throws CastleError kubernetes/…
 */
export async function installBootstrapList(run: InstallRun, cluster: Cluster): Promise<string> {
  const { api } = cluster;
  const { signal } = run;
  const { due, record } = await withApiRetry(run, () => planBootstrapList(run, api));
  const save = () =>
    withApiRetry(run, () =>
      applyObjects(api, [ownSecret(RECORD, { items: JSON.stringify(record) })], { force: true, signal }),
    );
  const markApplied = (name: string, revision?: number) => {
    record[name] = { hash: record[name]?.hash ?? "", state: "applied", revision };
  };
  // First, so that a run after an interruption recognizes castle's own objects.
  await save();
  for (const entry of due.filter(({ manifests, chart }) => manifests.length > 0 || chart !== undefined)) {
    const { manifests, chart } = entry;
    for (const name of listNamespaces(entry)) await ensureNamespace(run, api, { name });
    await applyBootstrap(run, cluster, entry);
    const later = new Set(due.slice(due.indexOf(entry) + 1).flatMap((one) => one.manifests.map(nameObject)));
    for (const name of manifests.map(nameObject)) if (!later.has(name)) markApplied(name);
    if (chart !== undefined) {
      const revision = await withApiRetry(run, () => readRevision(api, chart, signal));
      markApplied(nameRelease(chart), revision?.version);
    }
    await save();
  }
  const kept = Object.values(record).filter(({ state }) => state === "found").length;
  const applied = describeEntries(due).join(", ");
  return `${applied === "" ? "no changes" : `applied ${applied}`}${kept === 0 ? "" : `; ${kept} left to their owners`}`;
}

export function listNamespaces({ manifests, chart }: Bootstrap): readonly string[] {
  return [...new Set([chart?.namespace, ...manifests.map(({ metadata }) => metadata.namespace)])].flatMap(
    (name) => name ?? [],
  );
}
