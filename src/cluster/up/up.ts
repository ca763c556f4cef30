import { ignoreFailure } from "../../support/errors/failure.ts";
import { warnOnFailure } from "../../support/journal/step.ts";
import { saveValues } from "../../clients/secrets/values.ts";
import { resolveReplaced } from "../infrastructure/adopted-machines.ts";
import { assertAddressesAvailable } from "../infrastructure/ledger/address-guard.ts";
import { assertUpMayResume } from "../infrastructure/ledger/unfinished.ts";
import { MachineStartup } from "../infrastructure/machine-startup.ts";
import { installPlatform, type PlatformResult } from "../platform/install-platform.ts";
import { omitMissingImages } from "../platform/missing-images.ts";
import { recoverClaims } from "../backup/restore/recover-claims.ts";
import { NodeConfiguration } from "./configure-all.ts";
import { failFast } from "./fail-fast.ts";
import {
  finishCluster,
  openAccess,
  prepareClaims,
  startApi,
  installBootstrap,
  waitForReadyNodes,
  startPreparation,
} from "./kubernetes-phases.ts";
import { pushImages } from "./own-images.ts";
import { assertSecretsExist } from "../node/preconditions.ts";
import { pullRestoreImage } from "./restore-image.ts";
import { reconcileStorage } from "./storage.ts";
import {
  bootstrapEarly,
  joinCluster,
  openIdentity,
  promoteVoters,
  createMachines,
  saveTalosconfig,
} from "./talos-phases.ts";
import type { UpRun } from "./up-run.ts";
import { watchConsoles } from "./watch-consoles.ts";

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
export function up(run: UpRun): Promise<UpResult> {
  return watchConsoles(run, runPhases);
}

/** Each phase starts once those in its list have ended. The others run in parallel, and the first failure ends all. */
async function runPhases(original: UpRun): Promise<UpResult> {
  const start = performance.now();
  const elapsed = () => Math.round(performance.now() - start);
  const { run, after, all } = failFast(await omitMissingImages(await resolveReplaced(original)));
  await assertUpMayResume(run);
  await assertSecretsExist(run);
  await assertAddressesAvailable(run, run.castle.nodes);
  await saveValues(run);
  const startup = new MachineStartup(run.castle.nodes, run.report);

  // Machines and Talos. Machines are planned at once, but created only after the secrets are saved.
  const identity = after([], () => openIdentity(run));
  const machines = after([], () => createMachines(run, identity, startup));
  const images = after([], () => pushImages(run));
  const talos = new NodeConfiguration(run, startup, machines);
  const planes = after([identity], (own) => talos.configureControlPlanes(own));
  const configured = after([identity], (own) => talos.configureAll(own, planes));
  const bootstrap = after([identity], (own) => bootstrapEarly(run, own.clients, talos.found, planes));
  // Without waiting for etcd, so that talosctl can show why a bootstrap fails.
  const talosconfig = after([identity, machines, configured], (own) => saveTalosconfig(run, own));
  const prepared = startPreparation(run, configured);

  // Kubernetes
  const etcd = after([identity, bootstrap, configured, talosconfig, images], (own, outcome, added) =>
    joinCluster(run, own.clients, outcome, added),
  );
  const voters = after([etcd], (cluster) => promoteVoters(run, cluster));
  const access = after([etcd], (cluster) => openAccess(run, cluster));
  const admitted = after([access], (cluster) => cluster.admission);
  const nodes = after([access], (cluster) => waitForReadyNodes(run, cluster));
  const api = after([access], (cluster) => startApi(run, cluster, elapsed));

  // Workloads. Before nodes are admitted, more work for a new API server delays its controllers, which give up after 10 s.
  const external = after([access, admitted], (cluster) => prepareClaims(run, cluster, prepared));
  const storage = after([access, nodes, external], (cluster) => reconcileStorage(run, cluster.api));
  // Restoring volumes may take hours, and workloads wait for them.
  const runnable = run.restoreVolumes === undefined ? nodes : storage;
  const listed = after([access, external], (cluster) =>
    installBootstrap(run, cluster, { nodes: storage, prepared }),
  );
  const platform = after(
    [access, listed],
    (cluster) => prepared && installPlatform(run, prepared, { api: cluster.api, nodes: runnable }, elapsed),
  );

  // Beside the installations, which bring the drivers and may wait for applications. If one fails, transfers go on.
  const recovered = after([access, storage], (cluster) =>
    recoverClaims(original, cluster.api, Promise.allSettled([platform])),
  );
  // A machine that was waiting for its first configuration may differ from the spec too.
  const updated = after(
    [identity, machines, configured, voters, api, recovered, platform],
    (own, created, added) =>
      talos.roll(
        own,
        added.filter(({ name }) => !created(name)),
      ),
  );
  const done = after([access, updated], (cluster) => finishCluster(run, cluster));
  // A new cluster starts this download early. A restored one may still lack its registry.
  const prefetched = after([access, nodes], ({ clients, isEmpty }) =>
    isEmpty && run.snapshot === undefined ? pullRestoreImage(run, clients).catch(ignoreFailure) : undefined,
  );
  const pulled = after([access, updated, prefetched], ({ clients }) =>
    run.snapshot === undefined ? warnOnFailure(run.report, pullRestoreImage(run, clients)) : undefined,
  );

  const times = Promise.all([machines, configured, nodes].map((phase) => after([phase], elapsed)));
  try {
    await all(done, pulled, times);
  } finally {
    await Promise.allSettled([
      prepared,
      identity.then((own) => own.clients.close()),
      access.then((cluster) => cluster.api.close()),
    ]);
  }
  const [[machinesAt = 0, configuredAt = 0, ready = 0], installed] = await Promise.all([times, platform]);
  const result = { machines: machinesAt, configured: configuredAt, api: await api, ready, total: elapsed() };
  return installed === undefined ? result : { ...result, platform: installed };
}
