import { machineAddress } from "../../machines/address.ts";
import { runStep, warnOnFailure } from "../../journal/step.ts";
import { KubernetesApi } from "../../kubernetes/api.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { writeFileAtomic } from "../../support/write-file.ts";
import type { Secret } from "../../support/secret.ts";
import type { CastleRun } from "../castle-run.ts";
import { resolveZones } from "../infrastructure/zones.ts";
import { buildDnsRecords } from "../platform/dns-records.ts";
import { FluxWatcher } from "../platform/flux/flux-wait.ts";
import { type PlatformResult, installPlatform } from "../platform/install-platform.ts";
import { omitMissingImages } from "../platform/missing-images.ts";
import { type PreparedPlatform, preparePlatform } from "../platform/prepare-platform.ts";
import { warnOfUnreadyApps } from "../platform/flux/unready-apps.ts";
import { saveCredential } from "../infrastructure/saved-credentials.ts";
import { assertAddressesAvailable } from "../infrastructure/ledger/address-guard.ts";
import { assertUpMayResume, markCompleted } from "../infrastructure/ledger/unfinished.ts";
import { localKubeconfig, localTalosconfig, lanTalosconfig } from "../infrastructure/client-config.ts";
import { withApiRetry } from "../infrastructure/cluster-access.ts";
import { PowerControl } from "../infrastructure/power-control.ts";
import { MachineStartup } from "../infrastructure/machine-startup.ts";
import { ensureMachines, updateEmptyMachine } from "../infrastructure/machines.ts";
import { NodeClients } from "../infrastructure/node-clients.ts";
import { restartLateKubelets, startStoppedKubelets, waitForAdmission } from "./kubelets.ts";
import { FoundControlPlanes, bootstrapOnce } from "./bootstrap.ts";
import { uncordonLeftovers } from "./change-node.ts";
import { configureAll } from "./configure-all.ts";
import { type CastleIdentity, ensureIdentity } from "./identity.ts";
import { allNodesReady, waitForApi, fetchKubeconfig } from "./kubernetes.ts";
import { assertClusterMatches, assertSecretsExist } from "./preconditions.ts";
import { applyLabelsAndTaints } from "./labels-and-taints.ts";
import { raisePodNetwork } from "./pod-network/raise.ts";
import { EtcdRevival } from "./failed-etcd.ts";
import { failFast } from "./fail-fast.ts";
import { waitUntilHealthy } from "./health.ts";
import { waitForVoters } from "./etcd-voters.ts";
import { rollChanges } from "./rolling-update.ts";
import { installManifests } from "./install-manifests.ts";
import { spreadNameServers } from "./spread-name-servers.ts";
import { reconcileStorage } from "./storage.ts";
import { watchConsoles } from "./watch-consoles.ts";
import { pushImages } from "./own-images.ts";
import { describeApiAddress } from "../../spec/control-planes.ts";
import { restoreExternalVolumes, saveExternalVolumes } from "../volumes/external-volumes.ts";
import { restartSurvivors } from "./lost-etcd.ts";

/** Milliseconds from the start of `up` to each milestone. */
export interface UpResult {
  readonly machines: number;
  readonly configured: number;
  readonly api: number;
  readonly ready: number;
  /** The end: every etcd member votes, and `castle health` passes. */
  readonly total: number;
  /** With gitops. */
  readonly platform?: PlatformResult;
}

/**
 * Creates the cluster, or updates a running one to its spec. Every step checks first and does only what is missing, so
 * that the next run resumes an interrupted one.
 */
export function up(run: CastleRun): Promise<UpResult> {
  return watchConsoles(run, raise);
}

async function raise(original: CastleRun): Promise<UpResult> {
  const start = performance.now();
  const elapsed = () => Math.round(performance.now() - start);
  const { run, all, abort } = failFast(await omitMissingImages(original));
  const { castle, infrastructure, report } = run;
  await assertUpMayResume(run);
  await assertSecretsExist(run);
  await assertAddressesAvailable(run, castle.nodes);
  let machinesAt = 0;
  const startup = new MachineStartup(castle.nodes, report);
  const identity = runStep(
    report,
    { id: "identity", title: "Secrets and machine configurations" },
    async () => {
      // Configurations are used only after both succeed, so that none is applied with another version.
      const [made, isChecked] = await Promise.all([
        resolveZones(run).then(ensureIdentity),
        assertClusterMatches(run),
      ]);
      return { ...made, isChecked, detail: run.store.description };
    },
  );
  const machines = runStep(
    report,
    { id: "machines", title: `Machines on ${(await infrastructure.provider()).location}` },
    async () => {
      await infrastructure.announce?.(buildDnsRecords(castle));
      const made = await ensureMachines(run, identity, (nodes) => startup.markRunning(nodes));
      machinesAt = elapsed();
      return made;
    },
  );
  const clients = identity.then(({ credentials }) => new NodeClients(run, credentials));
  const power = new PowerControl(run);
  // A machine that stops after Terraform has finished was reset by an interrupted run.
  const powerOn = async (node: CastleNode) => {
    if (machinesAt > 0 && (await power.state(node)) === "stopped") await power.on(node);
  };
  const found = new FoundControlPlanes(castle);
  const roll = async (nodes: readonly CastleNode[]) => {
    if (nodes.length === 0) return { changed: 0, deferred: 0 };
    const [{ configs, isChecked }, opened] = await Promise.all([identity, clients, machines]);
    // Its machines were off when this run began.
    if (!isChecked) await assertClusterMatches(run);
    const beforeDrain = () => saveKubeconfig(run, opened);
    return rollChanges({ run, clients: opened, configs: configs.nodes, beforeDrain }, nodes);
  };
  const { planes, added } = configureAll(run, identity, clients, {
    powerOn,
    startup,
    onFound: found.add,
    prepareEmpty: (node) => updateEmptyMachine(run, node, machines),
    roll,
  });
  const configured = added.then(elapsed);
  const preparation = startPreparation(run, configured);
  try {
    const bootstrapped = bootstrapEarly(run, { found, configured: planes, clients });
    // Without waiting for etcd, so that talosctl can show why a bootstrap fails.
    const talosconfig = Promise.all([identity, machines, configured]).then(([made]) =>
      writeTalosconfig(run, made),
    );
    await all(machines, configured, bootstrapped, talosconfig, pushImages(run));
    const isEmpty = (await bootstrapped) === "bootstrapped" && run.snapshot === undefined;
    const nodeClients = await clients;
    if (isEmpty) await restartSurvivors(run, nodeClients, await added);
    let [apiAt, readyAt] = [0, 0];
    const access = saveKubeconfig(run, nodeClients);
    const arrival = access.then((kubeconfig) => watchNodes(run, nodeClients, kubeconfig));
    const nodes = runStep(report, { id: "nodes", title: "All nodes Ready" }, async () => {
      const ready = await (await arrival).ready;
      readyAt = elapsed();
      return ready;
    });
    // Until then, more work for a new API server delays its controllers, which give up after ten seconds.
    const admitting = arrival.then(({ admission }) => admission).then(() => access);
    const external = admitting
      .then((kubeconfig) => restoreExternalVolumes(run, kubeconfig))
      .then(() => access);
    const storage = nodes.then(async () => reconcileStorage(run, await access));
    // Restoring volumes may take hours, and workloads wait for them.
    const runnable = run.restoreVolumes === undefined ? nodes : storage;
    const platformInstall =
      preparation === undefined
        ? undefined
        : installPlatform(run, preparation, { access: external, nodes: runnable }, elapsed);
    await all(
      runStep(report, { id: "etcd", title: "etcd: all control planes are voters" }, () =>
        waitForVoters(run, nodeClients, new EtcdRevival(run, nodeClients)),
      ),
      runStep(report, { id: "api", title: `Kubernetes API on ${describeApiAddress(castle)}` }, async () => {
        await waitForApi(run);
        apiAt = elapsed();
        if (isEmpty) await installManifests(run, nodeClients, await access);
        else await resumeCluster(run, await access);
        return undefined;
      }),
      nodes,
      external,
      storage,
      ...(platformInstall === undefined ? [] : [platformInstall]),
    );
    // A machine that was waiting for its first configuration may differ from the spec too.
    const created = new Set((await machines).plan.creates.map(({ address }) => address));
    await roll((await added).filter(({ name }) => !created.has(machineAddress(name))));
    const platform = await platformInstall;
    // A restore has its own wait, which tolerates workloads that cannot start.
    if (run.isRestore !== true)
      await runStep(report, { id: "healthy", title: "Health checks pass" }, async () => {
        const environment = run.platform?.environment ?? {};
        const sources = { ...run, infrastructure: await withRoots(run), clients: nodeClients, environment };
        return waitUntilHealthy(run, { ...sources, kubeconfig: await access });
      });
    await markCompleted(run);
    await reviewWorkloads(run, await access);
    return {
      machines: machinesAt,
      configured: await configured,
      api: apiAt,
      ready: readyAt,
      total: elapsed(),
      ...(platform === undefined ? {} : { platform }),
    };
  } catch (error) {
    abort();
    throw error;
  } finally {
    await preparation?.catch(() => undefined);
    await clients.then(
      (opened) => opened.close(),
      () => undefined,
    );
  }
}

/**
 * Undefined: the cluster has no platform. An error ends the run only when the platform is awaited: meanwhile the
 * machines boot, and the user can fix it.
 * @param configured in a lab the nodes get the processors first; a running Flux gets no commit while nodes restart
 */
function startPreparation(
  run: CastleRun,
  configured: Promise<unknown>,
): Promise<PreparedPlatform> | undefined {
  const { platform, infrastructure, report } = run;
  if (platform === undefined) return undefined;
  const prepare = () => {
    const preparation = preparePlatform(run, platform);
    warnOnFailure(report, preparation);
    return preparation;
  };
  const prepareInTurn = async () => {
    if (infrastructure.lab !== undefined || (await run.store.get("kubeconfig")) !== undefined)
      await configured;
    return prepare();
  };
  const prepared = prepareInTurn();
  // The run reports a node that cannot be configured.
  prepared.catch(() => undefined);
  return prepared;
}

/** Clears what a failed or interrupted run has left: cordons, and pods that wait to pull their image again. */
async function resumeCluster(run: CastleRun, access: Secret): Promise<void> {
  await uncordonLeftovers(run);
  // The installation of the platform retries the pulls itself.
  if (run.platform !== undefined) return;
  const api = new KubernetesApi(access);
  await withApiRetry(run, () => new FluxWatcher(api, run.signal).retryPulls()).finally(() => api.close());
}

async function reviewWorkloads(run: CastleRun, access: Secret): Promise<void> {
  const api = new KubernetesApi(access);
  await Promise.all([
    withApiRetry(run, () => saveExternalVolumes(run, api)),
    run.castle.gitops === undefined || run.isRestore === true ? undefined : warnOfUnreadyApps(run, api),
  ]).finally(() => api.close());
}

/** A lab creates its certificate authority with the platform, after this run has read the lab's state. */
async function withRoots({ infrastructure, platform }: CastleRun): Promise<CastleRun["infrastructure"]> {
  const roots = platform === undefined ? undefined : (await infrastructure.platform()).acme?.roots;
  return roots === undefined ? infrastructure : { ...infrastructure, roots };
}

interface Arrival {
  /** The cluster accepts nodes, or the wait for them is over. */
  readonly admission: Promise<unknown>;
  readonly ready: Promise<{ detail: string }>;
}

function watchNodes(run: CastleRun, clients: NodeClients, access: Secret): Arrival {
  const over = new AbortController();
  const until = AbortSignal.any([run.signal, over.signal]);
  const admission = waitForAdmission(run, access, until);
  const kubeletFixes = [
    admission.then((late) => restartLateKubelets(clients, late, until)),
    startStoppedKubelets(run, clients, until),
  ];
  const waitForNodes = async () => {
    const ready = await allNodesReady(run, clients, access);
    await applyLabelsAndTaints(run, access);
    return ready;
  };
  const waitUntilReady = async () => {
    try {
      if (run.castle.network.cni !== "flannel") {
        await admission;
        return await raisePodNetwork(run, access, waitForNodes);
      }
      const nodes = waitForNodes();
      await Promise.race([admission, nodes]);
      const [found] = await Promise.all([nodes, spreadNameServers(run, access, nodes)]);
      return found;
    } finally {
      over.abort();
      await Promise.allSettled(kubeletFixes);
    }
  };
  return { admission, ready: waitUntilReady() };
}

/** If all control planes are new, etcd is bootstrapped as soon as the first one is configured. */
async function bootstrapEarly(
  run: CastleRun,
  parts: {
    readonly found: FoundControlPlanes;
    readonly configured: Promise<unknown>;
    readonly clients: Promise<NodeClients>;
  },
): Promise<"bootstrapped" | "already-bootstrapped"> {
  const { found, configured, clients } = parts;
  // A node that never responds fails `configured`, and with it this wait.
  const fresh = await Promise.race([found.areAllNew, configured.then(() => found.areAllNew)]);
  if (!fresh) await configured;
  const opened = await clients;
  const { detail } = await runStep(run.report, { id: "bootstrap", title: "etcd bootstrap" }, async () => ({
    detail: await bootstrapOnce(run, opened, fresh),
  }));
  return detail;
}

/** Writes the talosconfig for this machine to the cluster's home, and the one with the nodes' addresses to the store. */
async function writeTalosconfig(run: CastleRun, identity: CastleIdentity): Promise<void> {
  const { castle, home, infrastructure } = run;
  const { talosconfig } = identity.configs;
  await writeFileAtomic(
    home.talosconfig,
    (await localTalosconfig(castle, infrastructure, talosconfig)).reveal(),
  );
  await saveCredential(run, "talosconfig", lanTalosconfig(castle, talosconfig));
}

async function saveKubeconfig(run: CastleRun, clients: NodeClients): Promise<Secret> {
  const lan = await fetchKubeconfig(run, clients);
  const here = await localKubeconfig(run, lan);
  await writeFileAtomic(run.home.kubeconfig, here.reveal());
  await saveCredential(run, "kubeconfig", lan);
  return here;
}
