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

/** It is in the cluster, so a new cluster has none, and a restored one has the backup's. */
const RECORD = { namespace: "kube-system", name: "castle-bootstrap" } as const;

const itemShape = z.object({
  /** Of the object or chart in castle.yaml. */
  hash: z.string(),
  /** "found": it is not castle's, or no longer. */
  state: z.enum(["pending", "applied", "found"]),
  /** Helm's, after castle's last change. */
  revision: z.number().optional(),
});
type Item = z.infer<typeof itemShape>;
/** By the name of each object and release. */
type Installed = Record<string, Item>;

interface ListPlan {
  /** For each entry, the part that must be applied. */
  readonly due: readonly Bootstrap[];
  readonly record: Installed;
}

type PlanRun = Pick<CastleRun, "castle" | "signal">;

const nameRelease = ({ namespace, release }: BootstrapChart) => `release ${namespace}/${release}`;
const nameObject = (object: BootstrapManifest) => `${object.apiVersion} ${objectName(object)}`;

/**
 * An object or release is due if it is new in castle.yaml and absent from the cluster, or if it has changed there
 * while the cluster still has castle's. One that was deleted from the cluster stays deleted.
 */
export async function planBootstrapList({ castle, signal }: PlanRun, api: KubernetesApi): Promise<ListPlan> {
  const secret = await find(api, Secrets, { ...RECORD, signal });
  const saved = parseJson((secret && decodeSecret(secret)["items"]) ?? "");
  const last = z.record(z.string(), itemShape).safeParse(saved).data ?? {};
  const record: Installed = {};
  const isOpen = (name: string, content: unknown) => {
    const before = last[name];
    const isDone = before !== undefined && before.state !== "pending" && before.hash === hash(content);
    if (isDone) record[name] = before;
    return !isDone;
  };
  const decide = (name: string, content: unknown, exists: boolean, isTaken: boolean) => {
    const isDue = !exists || (!isTaken && (last[name]?.state ?? "found") !== "found");
    record[name] = { hash: hash(content), state: isDue ? "pending" : "found" };
    return isDue;
  };
  const isChartDue = async (chart: BootstrapChart) => {
    const name = nameRelease(chart);
    if (!isOpen(name, chart)) return false;
    const [workloads, revision] = await Promise.all([
      listWorkloads(api, chart, signal),
      readRevision(api, chart, signal),
    ]);
    const isUpgraded = last[name]?.state === "applied" && last[name].revision !== revision?.version;
    const exists = revision !== undefined || workloads.length > 0;
    return decide(name, chart, exists, isUpgraded || findManager(workloads) !== undefined);
  };
  const entries = castle.bootstrap ?? [];
  const objects = entries.flatMap(({ manifests }) => manifests);
  // A later entry may override an object of an earlier one.
  const versions = groupBy(objects, nameObject);
  const open = Object.entries(versions).flatMap(([name, all]) => (isOpen(name, all) ? all.slice(-1) : []));
  const found = await readObjects(api, open, signal);
  for (const [index, name] of open.map(nameObject).entries()) {
    const isTaken = findManager([found[index]], { helm: true }) !== undefined;
    decide(name, versions[name], found[index] !== undefined, isTaken);
  }
  const due = await pMap(
    entries,
    async ({ manifests, chart }) => ({
      manifests: manifests.filter((one) => record[nameObject(one)]?.state === "pending"),
      chart: chart && (await isChartDue(chart)) ? chart : undefined,
    }),
    { concurrency: PARALLEL_CALLS },
  );
  return { due, record };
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
