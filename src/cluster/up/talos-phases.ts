import { runStep } from "../../support/journal/step.ts";
import { machineAddress } from "../../clients/machines/address.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { controlPlanes } from "../../spec/control-planes.ts";
import { Secret } from "../../support/secret.ts";
import { writeFileAtomic } from "../../support/write-file.ts";
import { lanTalosconfig, localKubeconfig, localTalosconfig } from "../infrastructure/client-config.ts";
import { MachineStartup } from "../infrastructure/machine-startup.ts";
import { ensureMachines } from "../infrastructure/machines.ts";
import { NodeClients } from "../infrastructure/node-clients.ts";
import { listShares } from "../infrastructure/providers.ts";
import { saveCredential } from "../infrastructure/saved-credentials.ts";
import { resolveZones } from "../infrastructure/zones.ts";
import { buildDnsRecords } from "../platform/dns-records.ts";
import { bootstrapOnce, FoundControlPlanes, type BootstrapOutcome } from "../node/bootstrap.ts";
import { waitForVoters } from "../node/etcd-voters.ts";
import { EtcdRevival } from "../node/failed-etcd.ts";
import { type CastleIdentity, ensureIdentity } from "../node/identity.ts";
import { fetchKubeconfig } from "./kubernetes.ts";
import { restartSurvivors } from "../node/lost-etcd.ts";
import { assertClusterMatches } from "../node/preconditions.ts";
import type { UpRun } from "./up-run.ts";

/* The phases of `up` until etcd runs. `up.ts` has their order. */

export interface OpenIdentity extends CastleIdentity {
  readonly clients: NodeClients;
  /** A control plane has confirmed that the cluster runs the version and the CNI of the spec. */
  readonly isChecked: boolean;
}

export function openIdentity(run: UpRun): Promise<OpenIdentity> {
  return runStep(run.report, { id: "identity", title: "Secrets and machine configurations" }, async () => {
    // Configurations are used only after both succeed, so that none is applied with another version.
    const [identity, isChecked] = await Promise.all([
      resolveZones(run).then(ensureIdentity),
      assertClusterMatches(run),
    ]);
    const clients = new NodeClients(run, identity.credentials);
    return { ...identity, clients, isChecked, detail: run.store.description };
  });
}

/** @returns whether this run has created a node's machine */
export async function createMachines(
  run: UpRun,
  secrets: Promise<unknown>,
  startup: MachineStartup,
): Promise<(node: string) => boolean> {
  const { castle, infrastructure, report } = run;
  await startup.getInstaller(run).confirmAll();
  const locations = (await listShares(run)).map(({ provider }) => provider.location);
  const step = { id: "machines", title: `Machines on ${locations.join(" and ")}` };
  const { plan } = await runStep(report, step, async () => {
    await infrastructure.announce?.(buildDnsRecords(castle));
    return ensureMachines(run, secrets, (nodes) => startup.markRunning(nodes));
  });
  return (node) => plan.creates.some(({ address }) => address === machineAddress(node));
}

/** If all control planes are new, etcd is bootstrapped as soon as the first one is configured. */
export async function bootstrapEarly(
  run: UpRun,
  clients: NodeClients,
  found: FoundControlPlanes,
  configured: Promise<unknown>,
): Promise<BootstrapOutcome> {
  // A node that never responds fails `configured`, and with it this wait.
  const fresh = await Promise.race([found.areAllNew, configured.then(() => found.areAllNew)]);
  // A physical machine installs Talos and restarts first.
  if (!fresh || controlPlanes(run.castle)[0]?.metal !== undefined) await configured;
  const { detail } = await runStep(run.report, { id: "bootstrap", title: "etcd bootstrap" }, async () => ({
    detail: await bootstrapOnce(run, clients, fresh),
  }));
  return detail;
}

export interface TalosCluster {
  readonly clients: NodeClients;
  /** This run has bootstrapped etcd without a snapshot. */
  readonly isEmpty: boolean;
}

/** @param added the nodes that got their first configuration */
export async function joinCluster(
  run: UpRun,
  clients: NodeClients,
  bootstrap: BootstrapOutcome,
  added: readonly CastleNode[],
): Promise<TalosCluster> {
  const isEmpty = bootstrap === "bootstrapped" && run.snapshot === undefined;
  if (isEmpty) await restartSurvivors(run, clients, added);
  return { clients, isEmpty };
}

export function promoteVoters(run: UpRun, { clients }: TalosCluster): Promise<unknown> {
  return runStep(run.report, { id: "etcd", title: "etcd: all control planes are voters" }, () =>
    waitForVoters(run, clients, new EtcdRevival(run, clients)),
  );
}

/** Writes the talosconfig for this machine to the cluster's home, and the one with the nodes' addresses to the store. */
export async function saveTalosconfig(run: UpRun, identity: CastleIdentity): Promise<void> {
  const { castle, home, infrastructure } = run;
  const { talosconfig } = identity.configs;
  await writeFileAtomic(
    home.talosconfig,
    (await localTalosconfig(castle, infrastructure, talosconfig)).reveal(),
  );
  await saveCredential(run, "talosconfig", lanTalosconfig(castle, talosconfig));
}

/** @returns the kubeconfig for this machine */
export async function saveKubeconfig(run: UpRun, clients: NodeClients): Promise<Secret> {
  const lan = await fetchKubeconfig(run, clients);
  const here = await localKubeconfig(run, lan);
  await writeFileAtomic(run.home.kubeconfig, here.reveal());
  await saveCredential(run, "kubeconfig", lan);
  return here;
}
