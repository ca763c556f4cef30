import { readFile, stat } from "node:fs/promises";
import { resolve } from "node:path";
import pMap from "p-map";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { PARALLEL_CALLS } from "../../../clients/kubernetes/apply.ts";
import { readRevision } from "../../../clients/kubernetes/helm.ts";
import { decodeSecret, Secrets } from "../../../clients/kubernetes/model/core.ts";
import { type Metadata, objectShape } from "../../../clients/kubernetes/model/meta.ts";
import { find, listMetadata, type ObjectHeader } from "../../../clients/kubernetes/model/read.ts";
import { DaemonSets, Deployments } from "../../../clients/kubernetes/model/workload.ts";
import { readNetworkAgents } from "../../../clients/kubernetes/network-agents.ts";
import { readIfExists } from "../../../clients/kubernetes/read-resource.ts";
import { Resources } from "../../../clients/kubernetes/resources.ts";
import { buildCiliumValues } from "../../../manifests/platform/cilium-values.ts";
import { CILIUM_RELEASE } from "../../../manifests/platform/cilium.ts";
import type { Bootstrap, BootstrapChart, BootstrapManifest, Castle } from "../../../spec/castle.ts";
import { ignoreCode } from "../../../support/errors/failure.ts";
import { sha256 } from "../../../support/sha256.ts";
import { sortKeys } from "../../../support/sort-keys.ts";
import { versions } from "../../../support/versions.ts";
import { packChart } from "../gitops/pack-chart.ts";
import type { PlatformRun } from "../platform-run.ts";

/** What castle has installed. It is in the cluster, so that it follows backups and other computers see it. */
export const RECORD = { namespace: "kube-system", name: "castle-pod-network" } as const;

/** The content of that record: hashes of what was applied, and Helm's revision. */
type Installed = Readonly<Record<string, string>>;

interface BootstrapPlan extends Bootstrap {
  /** The tool that manages the network instead of castle. */
  readonly manager: string | undefined;
  /** Whether Flux gets new values through a Secret, and not through Git. */
  readonly hasNewSecret?: boolean;
  /** The record once the plan is carried out. Undefined: castle did not install this network. */
  readonly record?: Installed;
}

/** What castle installs in a new cluster. */
export function findBootstrap(castle: Castle): Bootstrap {
  const { cni, cilium, bootstrap = { manifests: [] } } = castle.network;
  if (cni !== "cilium") return bootstrap;
  const values = { values: buildCiliumValues(castle), encrypted: cilium?.encrypted ?? false };
  return {
    ...bootstrap,
    chart: { name: "cilium", version: versions.cilium.slice(1), ...CILIUM_RELEASE, ...values },
  };
}

export function describeBootstrap({ manifests: { length }, chart }: Bootstrap): readonly string[] {
  return [
    ...(length === 0 ? [] : [`${length} ${length === 1 ? "object" : "objects"} of network.bootstrap`]),
    ...(chart === undefined ? [] : [`chart ${chart.name} ${chart.version ?? `from ${chart.path}`}`]),
  ];
}

export const RELEASE_NAME = "meta.helm.sh/release-name";

type PlanRun = Pick<PlatformRun, "castle" | "charts" | "signal">;

/** The part of the bootstrap that must be applied: what is new in the spec, unless something else manages it by now. */
export async function planBootstrap(run: PlanRun, api: KubernetesApi): Promise<BootstrapPlan> {
  const { castle, signal } = run;
  const secret = await find(api, Secrets, { ...RECORD, signal });
  const hasAgents = (await readNetworkAgents(api, signal)).wanted > 0;
  // A network that was deleted is installed again.
  const last = hasAgents && secret !== undefined ? decodeSecret(secret) : {};
  const [plain, release] = await Promise.all([planManifests(run, api, last), planChart(run, api, last)]);
  const manager = release.manager ?? plain.manager;
  if (hasAgents && secret === undefined && castle.network.cni !== "cilium")
    return { manifests: [], manager: manager ?? "you" };
  const record: Installed = { ...plain.record, ...release.record };
  const usesSecret = castle.gitops !== undefined && castle.network.cilium?.encrypted === true;
  const hasNewSecret = usesSecret && record["chart"] !== last["chart"];
  return { manifests: plain.due, chart: release.due, manager, hasNewSecret, record };
}

async function planManifests({ castle, signal }: PlanRun, api: KubernetesApi, last: Installed) {
  const { manifests } = findBootstrap(castle);
  const objects = await readObjects(api, manifests, signal);
  const workloads = objects.filter((_, index) =>
    /^(?:DaemonSet|Deployment)$/.test(manifests[index]?.kind ?? ""),
  );
  const manager = findManager(workloads, { helm: true });
  const record = { manifests: hash(manifests) };
  const isDue = manager === undefined && record.manifests !== last["manifests"];
  const due = manifests.filter(
    (_, index) => isDue && findManager([objects[index]], { helm: true }) === undefined,
  );
  return { due, manager, record };
}

async function planChart(run: PlanRun, api: KubernetesApi, last: Installed) {
  const { castle, signal } = run;
  const { chart } = findBootstrap(castle);
  if (chart === undefined) return {};
  const [workloads, revision] = await Promise.all([
    listWorkloads(api, chart, signal),
    readRevision(api, chart, signal),
  ]);
  const manager = findManager(workloads);
  // A backup does not contain a local chart, and a restored cluster does not need it.
  const record = { chart: hash(chart), files: (await hashLocalChart(run, chart)) ?? last["files"] ?? "" };
  const isChanged = record.chart !== last["chart"] || record.files !== last["files"];
  const isCilium = castle.network.cni === "cilium";
  const hasDrifted = isCilium && String(revision?.version) !== last["revision"];
  // Without agents, Flux cannot repair it.
  const isGone = isCilium && !workloads.some(({ metadata }) => metadata.name === "cilium");
  const isDue = isGone || (manager === undefined && (isChanged || hasDrifted));
  return { due: isDue ? chart : undefined, manager, record };
}

/** What `up` would do about the pod network, as text. @param plan undefined: the cluster is new */
export function describeNetworkPlan(castle: Castle, plan?: BootstrapPlan): readonly string[] {
  return [
    ...describeBootstrap(plan ?? findBootstrap(castle)).map((what) => `${what} would be applied`),
    ...(plan?.hasNewSecret === true ? ["Flux would get new encrypted values"] : []),
  ];
}

export function hash(value: unknown): string {
  return sha256(JSON.stringify(sortKeys(value)));
}

/** Undefined: the chart is not on this machine. */
async function hashLocalChart({ charts }: PlanRun, chart: BootstrapChart) {
  if (chart.path === undefined || charts === undefined) return undefined;
  const path = resolve(charts.folder, chart.path);
  const found = await stat(path).catch(() => undefined);
  return found && sha256(await (found.isDirectory() ? packChart(path) : readFile(path)));
}

/** @param helm whether a Helm release counts; it does not for castle's own */
export function findManager(
  objects: readonly ({ readonly metadata: Metadata } | undefined)[],
  { helm = false } = {},
): string | undefined {
  const marks = objects
    .flatMap((object) => object?.metadata ?? [])
    .flatMap(({ labels, annotations, managedFields }) => [
      ...Object.keys({ ...labels, ...annotations }),
      ...managedFields.map(({ manager }) => manager),
    ]);
  if (marks.some((mark) => mark.endsWith(".toolkit.fluxcd.io/name"))) return "Flux";
  if (marks.some((mark) => /^argocd(?:-.*controller|\.argoproj\.io\/(?:tracking-id|instance))$/.test(mark)))
    return "Argo CD";
  return helm && marks.includes(RELEASE_NAME) ? "Helm" : undefined;
}

export function readObjects(
  api: KubernetesApi,
  manifests: readonly BootstrapManifest[],
  signal: AbortSignal,
): Promise<readonly (ObjectHeader | undefined)[]> {
  const resources = new Resources(api);
  return pMap(
    manifests,
    async (object) => {
      const path = await resources.path(object, signal).catch(ignoreUnknownKind);
      return path === undefined ? undefined : readIfExists(api, { path, shape: objectShape, signal });
    },
    { concurrency: PARALLEL_CALLS },
  );
}

export const ignoreUnknownKind = ignoreCode("kubernetes/unknown-kind");

/** Argo CD renders charts without Helm's annotation, so the name counts too. */
async function listWorkloads(
  api: KubernetesApi,
  { release, namespace }: BootstrapChart,
  signal: AbortSignal,
) {
  const lists = await Promise.all(
    [DaemonSets, Deployments].map((kind) => listMetadata(api, kind, { namespace, signal })),
  );
  return lists
    .flat()
    .filter(({ metadata }) => metadata.name === release || metadata.annotations[RELEASE_NAME] === release);
}
