import { resolve } from "node:path";
import type { KubernetesApi } from "../../../kubernetes/api.ts";
import { applyObjects } from "../../../kubernetes/apply.ts";
import { ownSecret } from "../../../kubernetes/castle-secrets.ts";
import { installRelease, readRevision } from "../../../kubernetes/helm.ts";
import { Namespaces } from "../../../kubernetes/model/core.ts";
import { tryFind } from "../../../kubernetes/model/read.ts";
import { Resources } from "../../../kubernetes/resources.ts";
import type { BootstrapChart } from "../../../spec/castle.ts";
import type { Secret } from "../../../support/secret.ts";
import type { CastleRun } from "../../castle-run.ts";
import { withApiRetry } from "../../infrastructure/cluster-access.ts";
import {
  type Bootstrap,
  describeBootstrap,
  findBootstrap,
  ignoreUnknownKind,
  planBootstrap,
  RECORD,
} from "./plan.ts";

type InstallRun = Pick<CastleRun, "castle" | "charts" | "home" | "signal" | "timeout">;

interface Cluster {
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
    await applyBootstrap(run, cluster, due);
  }
  const { chart } = findBootstrap(run.castle);
  const revision = chart && (await withApiRetry(run, () => readRevision(api, chart, signal)));
  if (record !== undefined) await save({ ...record, revision: String(revision?.version) });
  if (changes.length > 0) return `applied ${changes.join(" and ")}`;
  return manager === undefined ? "no changes" : `managed by ${manager}`;
}

async function applyBootstrap(run: InstallRun, cluster: Cluster, { manifests, chart }: Bootstrap) {
  const { signal } = run;
  // Flux and Argo CD take over kubectl's fields.
  const apply = (objects: Bootstrap["manifests"]) =>
    withApiRetry(run, () =>
      applyObjects(cluster.api, objects, { fieldManager: "kubectl", force: true, signal }),
    );
  const resources = new Resources(cluster.api);
  const paths = await withApiRetry(run, () =>
    Promise.all(manifests.map((object) => resources.path(object, signal).catch(ignoreUnknownKind))),
  );
  if (chart !== undefined)
    await withApiRetry(run, () => ensureNamespace(cluster.api, chart.namespace, signal));
  await apply(manifests.filter((_, index) => paths[index] !== undefined));
  if (chart !== undefined) await withApiRetry(run, () => installChart(run, cluster, chart));
  // Their definitions come from the other objects, from the chart, or from an operator once it runs.
  await apply(manifests.filter((_, index) => paths[index] === undefined));
}

/** Talos enforces the baseline policy outside kube-system, which no CNI meets. */
async function ensureNamespace(api: KubernetesApi, name: string, signal: AbortSignal): Promise<void> {
  if ((await tryFind(api, Namespaces, { name, signal })) !== undefined) return;
  const metadata = { name, labels: { "pod-security.kubernetes.io/enforce": "privileged" } };
  await applyObjects(api, [{ apiVersion: "v1", kind: "Namespace", metadata }], { signal });
}

async function installChart(
  { castle, charts, home, signal, timeout }: InstallRun,
  { api, kubeconfig }: Cluster,
  chart: BootstrapChart,
): Promise<void> {
  if (charts === undefined) throw new Error("a run that installs a chart needs Helm");
  const program = await charts.findHelm();
  const path = castle.network.cni === "cilium" ? await charts.findCilium() : chart.path;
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
