import { ignoreFailure, isFailure } from "../../support/errors/failure.ts";
import { runStep } from "../../support/journal/step.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { type MembershipRun, readMemberStatus } from "../../cluster/infrastructure/etcd/membership.ts";
import type { NodeClients } from "../../cluster/infrastructure/node-clients.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { controlPlanes } from "../../spec/control-planes.ts";
import { minorOf } from "../../spec/versions.ts";
import { readEtcdCrash } from "../../clients/talos/etcd-crash.ts";
import { getVersion } from "../../clients/talos/machine.ts";
import { ignoreLostAnswer, readBootId } from "../../clients/talos/upgrade.ts";
import { createInstaller } from "./lab-installer.ts";
import { releasesFor } from "./releases.ts";
import { renderInstallers } from "./rendered-images.ts";
import { waitForSystem } from "./restart-node.ts";

/** A control plane that went back to an older Talos without a downgrade of etcd, which now refuses its data. */
export interface StrandedNode {
  readonly node: CastleNode;
  readonly talos: string;
  /** In etcd's own words. */
  readonly reason: string;
}

const RESPONSE_TIMEOUT_MS = 5_000;

/** Asks only Talos, and changes nothing. */
export async function findStrandedNodes(
  { castle, signal }: MembershipRun,
  clients: NodeClients,
): Promise<readonly StrandedNode[]> {
  const settings = { signal, deadline: RESPONSE_TIMEOUT_MS };
  const examine = async (node: CastleNode) => {
    if ((await readMemberStatus(clients, node, signal)) !== undefined) return undefined;
    const client = await clients.trusted(node);
    const crash = await readEtcdCrash(client, settings);
    if (crash?.hasNewerData !== true) return undefined;
    return {
      node,
      talos: (await getVersion(client, settings)).talos,
      reason: crash.message,
    };
  };
  const found = await Promise.all(controlPlanes(castle).map((node) => examine(node).catch(ignoreFailure)));
  return found.filter((node) => node !== undefined);
}

export function describeStranded({ node, talos, reason }: StrandedNode): string {
  return `${node.name} runs Talos ${talos}, whose etcd cannot open the data of a newer one: ${reason}`;
}

/** Starts restarting the node with the newer Talos, which is in its other boot slot unless the machine is new. */
export async function bootNewerTalos(
  run: CastleRun,
  clients: NodeClients,
  { node, talos }: StrandedNode,
): Promise<void> {
  const installer = createInstaller(run, clients);
  try {
    await installer.rollBack(node).catch(ignoreLostAnswer);
  } catch (error) {
    const next = releasesFor(run.castle.hypervisor).talos.get(minorOf(talos) + 1);
    if (!isFailure(error) || error.code !== "lifecycle/upgrade-order" || next === undefined) throw error;
    const image = (await renderInstallers(run, next)).get(node.name) ?? "";
    const system = await installer.pull(node, { from: talos, image });
    await installer.install(node, system);
    await installer.restart(node, system);
  }
}

/**
 * For a cluster without its Kubernetes API, which cannot drain. The nodes restart together, because none becomes ready
 * before etcd has a quorum.
 */
export async function restoreQuorum(
  run: CastleRun,
  clients: NodeClients,
  stranded: readonly StrandedNode[],
): Promise<void> {
  const names = stranded.map(({ node }) => node.name).join(", ");
  const step = { id: "etcd-recovery", title: `${names}: return to the newer Talos` };
  await runStep(run.report, step, async () => {
    const boots = new Map<CastleNode, string>();
    for (const one of stranded) {
      boots.set(one.node, await readBootId(await clients.trusted(one.node), { signal: run.signal }));
      await bootNewerTalos(run, clients, one);
    }
    for (const [node, before] of boots)
      await waitForSystem({ run, clients }, node, { before, to: undefined });
  });
}
