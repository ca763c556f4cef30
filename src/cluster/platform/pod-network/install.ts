import { resolve } from "node:path";
import { CastleError } from "../../../support/errors/castle-error.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { applyObjects } from "../../../clients/kubernetes/apply.ts";
import { ownSecret } from "../../../clients/kubernetes/castle-secrets.ts";
import { hideValues, installRelease, readRevision } from "../../../clients/kubernetes/helm.ts";
import { Namespaces } from "../../../clients/kubernetes/model/core.ts";
import { Resources } from "../../../clients/kubernetes/resources.ts";
import type { Bootstrap, BootstrapChart, Castle } from "../../../spec/castle.ts";
import { parsePlaceholder } from "../../../spec/values.ts";
import type { Secret } from "../../../support/secret.ts";
import { withApiRetry } from "../../infrastructure/cluster-access.ts";
import type { PlatformRun } from "../platform-run.ts";
import { describeBootstrap, findBootstrap, ignoreUnknownKind, planBootstrap, RECORD } from "./plan.ts";
import type { Manifest } from "../../../manifests/platform/manifest.ts";
import { find } from "../../../clients/kubernetes/model/read.ts";

export type InstallRun = Pick<PlatformRun, "castle" | "charts" | "home" | "signal" | "timeout">;

export interface Cluster {
  readonly api: KubernetesApi;
  readonly kubeconfig: Secret;
}

/**
 * Installs Cilium or network.bootstrap if needed.
 * @returns a human-readable summary
 * @throws CastleError kubernetes/…
 */
export async function installPodNetwork(run: InstallRun, cluster: Cluster): Promise<string> {
  const { api } = cluster;
  const { signal } = run;
  const { record, manager, ...due } = await withApiRetry(run, () => planBootstrap(run, api));
  const save = (data: Readonly<Record<string, string>>) =>
    withApiRetry(run, () => applyObjects(api, [ownSecret(RECORD, data)], { force: true, signal }));
  const changes = describeBootstrap(due);
  if (changes.length > 0) {
    // After an interruption this is applied again, even if the spec is reverted.
    await save({
      ...record,
      ...(due.chart && { chart: "pending" }),
      ...(due.manifests.length > 0 && { manifests: "pending" }),
    });
    // Talos enforces the baseline policy outside kube-system, which no CNI meets.
    const labels = { "pod-security.kubernetes.io/enforce": "privileged" };
    if (due.chart !== undefined) await ensureNamespace(run, api, { name: due.chart.namespace, labels });
    const isCilium = run.castle.network.cni === "cilium";
    const path = due.chart && isCilium ? await run.charts?.findCilium() : due.chart?.path;
    await applyBootstrap(run, cluster, { ...due, chart: due.chart && { ...due.chart, path } });
  }
  const { chart } = findBootstrap(run.castle);
  const revision = chart && (await withApiRetry(run, () => readRevision(api, chart, signal)));
  if (record !== undefined) await save({ ...record, revision: String(revision?.version) });
  if (changes.length > 0) return `applied ${changes.join(" and ")}`;
  return manager === undefined ? "no changes" : `managed by ${manager}`;
}

/** Applies the objects of known kinds, then the chart, and then the other objects. */
export async function applyBootstrap(
  run: InstallRun,
  cluster: Cluster,
  { manifests, chart }: Bootstrap,
): Promise<void> {
  const { signal } = run;
  // Flux and Argo CD take over kubectl's fields.
  const apply = (objects: Bootstrap["manifests"]) =>
    withApiRetry(run, () =>
      applyObjects(cluster.api, objects, { fieldManager: "kubectl", force: true, signal }),
    ).catch((error: unknown) => {
      throw hideInError(run.castle, error);
    });
  const resources = new Resources(cluster.api);
  const paths = await withApiRetry(run, () =>
    Promise.all(manifests.map((object) => resources.path(object, signal).catch(ignoreUnknownKind))),
  );
  await apply(manifests.filter((_, index) => paths[index] !== undefined));
  if (chart !== undefined) await withApiRetry(run, () => installChart(run, cluster, chart));
  // Their definitions come from the other objects, from the chart, or from an operator once it runs.
  await apply(manifests.filter((_, index) => paths[index] === undefined));
}

/** The API server quotes a value that it rejects. */
function hideInError({ files }: Castle, error: unknown): unknown {
  if (!(error instanceof CastleError)) return error;
  const values = [...(files ?? [])].flatMap(([name, { text }]) =>
    parsePlaceholder(name) ? text.reveal() : [],
  );
  const { code, message, hint, details } = error;
  return new CastleError(code, { message: hideValues(message, values), ...(hint && { hint }), details });
}

/** Leaves an existing one as it is. */
export async function ensureNamespace(
  run: InstallRun,
  api: KubernetesApi,
  metadata: Manifest["metadata"],
): Promise<void> {
  const { signal } = run;
  await withApiRetry(run, async () => {
    if ((await find(api, Namespaces, { name: metadata.name, signal })) !== undefined) return;
    await applyObjects(api, [{ apiVersion: "v1", kind: "Namespace", metadata }], { signal });
  });
}

async function installChart(
  { charts, home, signal, timeout }: InstallRun,
  { api, kubeconfig }: Cluster,
  chart: BootstrapChart,
): Promise<void> {
  if (charts === undefined) throw new Error("a run that installs a chart needs Helm");
  const program = await charts.findHelm();
  const { path } = chart;
  const last = await readRevision(api, chart, signal);
  // Helm refuses a release whose last operation was interrupted.
  if (last?.status.startsWith("pending-") === true)
    await api.call({ method: "DELETE", path: last.path, signal });
  const { insecureRegistries } = charts;
  await installRelease(
    { program, kubeconfig, folder: home.folder, insecureRegistries, timeout, signal },
    path === undefined ? chart : { ...chart, path: resolve(charts.folder, path) },
  );
}
