import { runStep, warnOnFailure } from "../../support/journal/step.ts";
import { KubernetesApi } from "../../clients/kubernetes/api.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { describeApiAddress } from "../../spec/control-planes.ts";
import type { Secret } from "../../support/secret.ts";
import { unmarkMaintenance } from "../node/drain/cordon.ts";
import { withApiRetry } from "../infrastructure/cluster-access.ts";
import { markCompleted } from "../infrastructure/ledger/unfinished.ts";
import { FluxWatcher } from "../platform/flux/flux-wait.ts";
import { warnOfUnreadyApps } from "../platform/flux/unready-apps.ts";
import { type PreparedPlatform, preparePlatform } from "../platform/prepare-platform.ts";
import { restoreExternalVolumes, saveExternalVolumes } from "../backup/restore/external-volumes.ts";
import type { RecoveryRun } from "../backup/restore/recovery-run.ts";
import { recreateClaims, saveClaims } from "../backup/restore/saved-claims.ts";
import { uncordonLeftovers } from "../node/change-node.ts";
import { waitUntilHealthy } from "./health.ts";
import { restartLateKubelets, startStoppedKubelets, waitForAdmission } from "./kubelets.ts";
import { allNodesReady, waitForApi } from "./kubernetes.ts";
import { applyLabelsAndTaints } from "./labels-and-taints.ts";
import { installBootstrapList } from "../platform/pod-network/bootstrap-list.ts";
import { hasBootstrap, startPodNetwork } from "./pod-network/start.ts";
import { spreadNameServers } from "./spread-name-servers.ts";
import { saveKubeconfig, type TalosCluster } from "./talos-phases.ts";
import type { UpRun } from "./up-run.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { tryPoll } from "../../support/poll.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import type { NodeClients } from "../infrastructure/node-clients.ts";
import { applyTalosManifests, readTalosManifests } from "../infrastructure/talos-manifests.ts";
import { runMigrations } from "./migrations.ts";

/* The phases of `up` from the Kubernetes API on. `up.ts` has their order. */

interface OpenCluster extends TalosCluster {
  readonly kubeconfig: Secret;
  /** The client of all phases. */
  readonly api: KubernetesApi;
  /** The cluster accepts nodes, or the wait for them is over. Resolves to the nodes that have not registered by then. */
  readonly admission: Promise<readonly CastleNode[]>;
  /** Fires when the wait for the nodes is over. */
  readonly nodeWait: AbortController;
}

export async function openAccess(run: UpRun, cluster: TalosCluster): Promise<OpenCluster> {
  const kubeconfig = await saveKubeconfig(run, cluster.clients);
  const api = new KubernetesApi(kubeconfig);
  const nodeWait = new AbortController();
  const admission = waitForAdmission(run, api, AbortSignal.any([run.signal, nodeWait.signal]));
  return { ...cluster, kubeconfig, api, admission, nodeWait };
}

/** @returns the time at which the API responded */
export async function startApi(
  run: UpRun,
  { api, clients, isEmpty }: OpenCluster,
  elapsed: () => number,
): Promise<number> {
  const step = { id: "api", title: `Kubernetes API on ${describeApiAddress(run.castle)}` };
  let respondedAt = 0;
  await runStep(run.report, step, async () => {
    await waitForApi(run);
    respondedAt = elapsed();
    await (isEmpty ? installManifests(run, clients, api) : resumeCluster(run, api));
  });
  return respondedAt;
}

/** Clears what a failed or interrupted run has left: cordons, and pods that wait to pull their image again. */
async function resumeCluster(run: UpRun, api: KubernetesApi): Promise<void> {
  // A backup may have been created during a maintenance.
  await withApiRetry(run, () => unmarkMaintenance(api, run.signal));
  await uncordonLeftovers(run);
  // The installation of the platform retries the pulls itself.
  if (run.platform === undefined)
    await withApiRetry(run, () => new FluxWatcher(api, run.signal).retryPulls());
}

/** Waits until all nodes are Ready and have a pod network, and restarts kubelets that would delay that. */
export function waitForReadyNodes(run: UpRun, cluster: OpenCluster): Promise<unknown> {
  const { api, clients, admission, nodeWait } = cluster;
  const until = AbortSignal.any([run.signal, nodeWait.signal]);
  const kubeletFixes = [
    admission.then((late) => restartLateKubelets(clients, late, until)),
    startStoppedKubelets(run, clients, until),
  ];
  const waitForNodes = async () => {
    const ready = await allNodesReady(run, clients, api);
    await applyLabelsAndTaints(run, api);
    return ready;
  };
  return runStep(run.report, { id: "nodes", title: "All nodes Ready" }, async () => {
    try {
      if (run.castle.network.cni !== "flannel") {
        await admission;
        return await startPodNetwork(run, cluster, waitForNodes);
      }
      const nodes = waitForNodes();
      await Promise.race([admission, nodes]);
      const [found] = await Promise.all([nodes, spreadNameServers(run, api, nodes)]);
      return found;
    } finally {
      nodeWait.abort();
      await Promise.allSettled(kubeletFixes);
    }
  });
}

/**
 * Installs the list `bootstrap`. A restored cluster has its objects already.
 * @param nodes resolves once pods can run, unless that depends on a pod network in the list
 * @param prepared may refuse an entry that installs a second Flux
 */
export async function installBootstrap(
  run: UpRun,
  cluster: OpenCluster,
  { nodes, prepared }: Readonly<Record<"nodes" | "prepared", Promise<unknown> | undefined>>,
): Promise<void> {
  const { castle, report, snapshot } = run;
  if (castle.bootstrap === undefined || snapshot !== undefined) return;
  const mayHaveNetwork = castle.network.cni === "none" && !hasBootstrap(castle);
  await Promise.all([prepared, mayHaveNetwork ? cluster.admission : nodes]);
  await runStep(report, { id: "bootstrap-list", title: "Bootstrap list" }, async () => ({
    detail: await installBootstrapList(run, cluster),
  }));
}

/**
 * Undefined: the cluster has no platform. An error ends the run only when the platform is awaited: meanwhile the
 * machines boot, and the user can fix it.
 * @param configured in a lab the nodes get the processors first; a running Flux gets no commit while nodes restart
 */
export function startPreparation(
  run: UpRun,
  configured: Promise<unknown>,
): Promise<PreparedPlatform> | undefined {
  const { platform, infrastructure, report } = run;
  if (platform === undefined) return undefined;
  const prepare = async () => {
    if (infrastructure.lab !== undefined || (await run.store.get("kubeconfig")) !== undefined)
      await configured;
    const preparation = preparePlatform(run, platform);
    warnOnFailure(report, preparation).catch(() => undefined);
    return preparation;
  };
  const prepared = prepare();
  // The run reports a node that cannot be configured.
  prepared.catch(() => undefined);
  return prepared;
}

/** Waits for health, records the completed run, and reviews the workloads. */
export async function finishCluster(run: UpRun, { api, clients, kubeconfig }: OpenCluster): Promise<void> {
  const { castle, isRestore = false } = run;
  // A restore has its own wait, which tolerates workloads that cannot start.
  if (!isRestore)
    await runStep(run.report, { id: "healthy", title: "Health checks pass" }, async () => {
      const environment = run.platform?.environment ?? {};
      const infrastructure = await withRoots(run);
      return waitUntilHealthy(run, { ...run, infrastructure, clients, environment, kubeconfig });
    });
  await markCompleted(run);
  await Promise.all([
    withApiRetry(run, () => saveExternalVolumes(run, api).then(() => saveClaims(run, api))),
    castle.gitops === undefined || isRestore ? undefined : warnOfUnreadyApps(run, api),
  ]);
}

/** A lab creates its certificate authority with the platform, after this run has read the lab's state. */
async function withRoots({ infrastructure, platform }: UpRun): Promise<UpRun["infrastructure"]> {
  const roots = platform === undefined ? undefined : (await infrastructure.platform()).acme?.roots;
  return roots === undefined ? infrastructure : { ...infrastructure, roots };
}

/** Runs before anything creates claims or their pods. */
export async function prepareClaims(
  run: RecoveryRun,
  { api, isEmpty }: OpenCluster,
  prepared: Promise<PreparedPlatform> | undefined,
): Promise<void> {
  await withApiRetry(run, async () => run.recovery?.hold?.(api));
  await restoreExternalVolumes(run, api);
  await runMigrations({ ...run, api, findEndpoints: async () => (await prepared)?.endpoints });
  await withApiRetry(run, () => recreateClaims(run, api, isEmpty));
}

/** Milliseconds. A new API has no kube-system for a moment. */
const MANIFESTS_RETRY_MS = 250;
const MANIFESTS_TIMEOUT_MS = 20_000;

/**
 * Applies the manifests that nodes need to join a new cluster. Talos does this too, but up to 14 s later: it connects
 * through KubePrism, which has not found an API server yet and does not recheck immediately. A failure here is
 * therefore harmless.
 */
async function installManifests(
  run: Pick<CastleRun, "castle" | "signal">,
  clients: NodeClients,
  api: KubernetesApi,
): Promise<void> {
  const apply = () =>
    readTalosManifests(run, clients)
      .then(({ own }) => applyTalosManifests(api, own, run.signal))
      .then(() => true, ignoreFailure);
  await tryPoll(apply, { interval: MANIFESTS_RETRY_MS, timeout: MANIFESTS_TIMEOUT_MS, signal: run.signal });
}
