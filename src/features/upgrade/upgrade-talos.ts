import { isDeepStrictEqual } from "node:util";
import { CastleError } from "../../support/errors/castle-error.ts";
import { runStep } from "../../support/journal/step.ts";
import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import type { CastleNode, MachinePatch } from "../../spec/castle.ts";
import { hasGuestAgent, isContainer } from "../../spec/driver.ts";
import { activeConfig } from "../../clients/talos/active-config.ts";
import { readInstallerImage, withInstallerImage } from "../../clients/talos/component-images.ts";
import { joinDocuments, keepVolumesExecutable, splitDocuments } from "../../clients/talos/config-text.ts";
import { runsGuestAgent } from "../../clients/talos/guest-agent.ts";
import {
  forceKernelArgs,
  installerImage,
  passKernelArgs,
  restoreKernelArgs,
  selectImageArgs,
} from "../../clients/talos/install-config.ts";
import { applyConfig, getVersion } from "../../clients/talos/machine.ts";
import { digestSchematics } from "../../clients/talos/schematic.ts";
import { readEtcdMembership } from "../../cluster/infrastructure/etcd/membership.ts";
import { assertInterruptible } from "../../cluster/infrastructure/etcd/quorum-guard.ts";
import type { UpgradeStep } from "./path.ts";
import { assertNotPaused } from "./pause.ts";
import { recordPreviousSystem } from "./previous-systems.ts";
import { pullAhead } from "./pull-ahead.ts";
import { recoverNode, type RecoveryContext } from "./recover-node.ts";
import { isUnreachableNode, restartNode } from "./restart-node.ts";
import {
  assertKernelArgs,
  assertSchematic,
  readRunningSchematic,
  type SchematicContext,
  selectKernelArgs,
} from "./schematics.ts";
import { explainTalosRefusal } from "./talos-rules.ts";

export interface TalosContext extends RecoveryContext {
  /** The image that each node installs a version from, by node. */
  readonly renderInstallers: (talos: string) => Promise<ReadonlyMap<string, string>>;
  /** Adds or removes the guest agent's device. @param force adds it for a system that is about to boot */
  readonly syncGuestAgent: (node: CastleNode, force?: boolean) => Promise<void>;
  /** Waits until the cluster is as healthy as before the upgrade. */
  readonly assertHealthy: () => Promise<unknown>;
}

type TalosStep = Extract<UpgradeStep, { product: "talos" }>;

/** Pulls the installer of each step on its first node: one pull shows whether the image exists. Containers have none. */
export async function pullInstallers(
  { run, clients, renderInstallers }: Pick<TalosContext, "run" | "clients" | "renderInstallers">,
  steps: readonly UpgradeStep[],
): Promise<void> {
  for (const { product, to, nodes } of steps) {
    const node = nodes
      .flatMap((name) => run.castle.nodes.filter((one) => one.name === name))
      .find((one) => !isContainer(run.castle, one));
    if (product !== "talos" || node === undefined) continue;
    const image = (await renderInstallers(to)).get(node.name) ?? "";
    await pullAhead(await clients.trusted(node), image, { namespace: "SYSTEM", signal: run.signal });
  }
}

/**
 * Upgrades one node after the other. Everything has to be healthy before the next one.
 * @throws CastleError lifecycle/quorum, lifecycle/upgrade-failed
 */
export async function upgradeTalos(context: TalosContext, step: TalosStep): Promise<void> {
  const { run } = context;
  const images = await context.renderInstallers(step.to);
  for (const name of step.nodes) {
    const node = run.castle.nodes.find((one) => one.name === name);
    const image = images.get(name);
    if (node === undefined || image === undefined) throw new Error(`the cluster has no node ${name}`);
    await assertNotPaused(run.home);
    await runStep(run.report, { id: `${step.id}-${name}`, title: `${name}: Talos ${step.to}` }, async () => {
      await upgradeNode(context, node, { to: step.to, image });
      await context.assertHealthy();
    });
  }
  await recordInstallers(context, step.to);
}

async function upgradeNode(
  context: TalosContext,
  node: CastleNode,
  { to, image }: { readonly to: string; readonly image: string },
): Promise<void> {
  const { run, clients, installer } = context;
  const { signal } = run;
  const { talos: from } = await getVersion(await clients.trusted(node), { signal });
  const assertAllowed = () => assertUpgradable(context, node, { from, to });
  await assertAllowed();
  const system = await installer.pull(node, { from, image });
  const schematic = await readRunningSchematic(context, node);
  const hadGuestAgent = await runsGuestAgent(await clients.trusted(node), { signal });
  const needsGuestAgent = hasGuestAgent(node);
  if (hadGuestAgent || needsGuestAgent) await context.syncGuestAgent(node);
  const finishConfig = await prepareConfig(context, node, { from, to });
  const begin = async (api: KubernetesApi, bootId: string) => {
    const wanted = digestSchematics(run.castle);
    // Recorded first: wherever this run is killed, `resumeNodes` prevents a second installation in this boot.
    await recordPreviousSystem(
      api,
      { node: node.name, before: from, after: to, schematic, wanted, hadGuestAgent, bootId },
      signal,
    );
    await installer.install(node, system);
    await assertAllowed();
    await installer.restart(node, system);
  };
  try {
    await restartNode(context, node, { to, assertAllowed, begin });
  } catch (error) {
    if (!isUnreachableNode(error)) throw error;
    await recoverNode(context, node, { from, to, reason: error.message });
  }
  await assertSchematic(context, node, image);
  await assertKernelArgs(context, node);
  await finishConfig();
  if (hadGuestAgent && !needsGuestAgent) await context.syncGuestAgent(node);
}

/** Adapts the configuration to the installer. @returns what to do once the new version runs */
async function prepareConfig(
  context: SchematicContext,
  node: CastleNode,
  { from, to }: { readonly from: string; readonly to: string },
): Promise<() => Promise<unknown>> {
  const kernelArgs = await selectKernelArgs(context, node);
  const pass = node.adopted === undefined ? passKernelArgs : forceKernelArgs;
  // Before the restart, because a pod keeps the mount flags that it started with.
  const original = await editConfig(context, node, (document) =>
    keepVolumesExecutable(kernelArgs ? pass(document, from, kernelArgs) : document, to),
  );
  return () =>
    editConfig(context, node, (document) => {
      // A version that did not know the setting has been replaced.
      if (node.adopted === undefined) return passKernelArgs(document, to, kernelArgs ?? []);
      const restored = restoreKernelArgs(document, original);
      return context.run.castle.talos.kernelArgs.length === 0 ? restored : selectImageArgs(restored, to);
    });
}

/**
 * Changes the documents of a virtual machine's configuration without a restart. A container needs no such change.
 * @returns the earlier documents
 */
export async function editConfig(
  { run: { castle, signal }, clients }: SchematicContext,
  node: CastleNode,
  edit: (document: MachinePatch) => MachinePatch,
): Promise<readonly MachinePatch[]> {
  if (isContainer(castle, node)) return [];
  const client = await clients.trusted(node);
  const documents = splitDocuments((await activeConfig(client, { signal })) ?? "");
  const edited = documents.map(edit);
  if (!isDeepStrictEqual(edited, documents))
    await applyConfig(client, joinDocuments(edited), { mode: "NO_REBOOT", signal });
  return documents;
}

interface VersionStep {
  readonly from: string;
  readonly to: string;
}

/** Since Talos 1.13 a node no longer checks etcd before it restarts, so this is the only check. */
async function assertUpgradable(
  { run, clients }: TalosContext,
  node: CastleNode,
  { from, to }: VersionStep,
): Promise<void> {
  await assertInterruptible(run, clients, node, `Restarting ${node.name} for a Talos upgrade`);
  const membership = node.role === "controlplane" ? await readEtcdMembership(run, clients) : undefined;
  const members = membership?.members.map(({ id, name }) => ({
    started: name !== "",
    healthy: membership.electorate.voters.some((voter) => voter.id === id && voter.healthy),
  }));
  const refusal = explainTalosRefusal({ from, to, members });
  if (refusal === undefined) return;
  throw new CastleError("lifecycle/quorum", {
    message: `${node.name} cannot be upgraded: ${refusal}`,
    hint: "castle status; castle upgrade continues from here",
  });
}

/**
 * Sets the installer image in every node's configuration once all nodes run this version. Talos reads it only during an
 * installation, and `castle up` would otherwise change it.
 */
export async function recordInstallers(
  { run, clients, renderInstallers }: Pick<TalosContext, "run" | "clients" | "renderInstallers">,
  talos: string,
): Promise<void> {
  const { castle, signal } = run;
  const images = await renderInstallers(talos);
  for (const node of castle.nodes) {
    const client = await clients.trusted(node);
    const config = await activeConfig(client, { signal });
    const image = isContainer(castle, node) ? installerImage(castle, node, talos) : images.get(node.name);
    if (config === undefined || image === undefined) continue;
    const current = readInstallerImage(config);
    if (current === image || (current === undefined && node.adopted !== undefined)) continue;
    await applyConfig(client, withInstallerImage(config, image), { mode: "NO_REBOOT", signal });
  }
}
