import { CastleError } from "../../errors/castle-error.ts";
import { isFailure } from "../../errors/failure.ts";
import { runStep, type StepResult } from "../../journal/step.ts";
import { cordon, deleteNode } from "../../kubernetes/node-removal.ts";
import type { Step } from "../../quorum/step.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { controlPlanes } from "../../spec/control-planes.ts";
import { etcdLeave } from "../../talos/etcd.ts";
import { type NodeOwnership, queryOwnership } from "../../talos/node-ownership.ts";
import type { CastleRun } from "../castle-run.ts";
import { drainIngressFirst } from "../drain/ingress-first.ts";
import type { ClusterAccess } from "../infrastructure/cluster-access.ts";
import { forgetInDiscovery } from "../infrastructure/discovery.ts";
import { type EtcdMembership, findMember } from "../infrastructure/etcd/membership.ts";
import { assertQuorumSafe } from "../infrastructure/etcd/quorum-guard.ts";
import { waitUntilRemoved } from "../infrastructure/etcd/remove-member.ts";
import { deleteMachines } from "../infrastructure/machines.ts";
import { keepAddress } from "../infrastructure/physical/keep-address.ts";
import { shutDownStorageNodes } from "../infrastructure/shut-down.ts";
import { handOverVip } from "../infrastructure/vip-holder.ts";
import { waitUntilWiped, wipeNode } from "../reset/wipe-node.ts";
import { openApiWithout } from "../infrastructure/direct-api.ts";

/** Milliseconds for the ingress, and then for the other pods, to move before their node is removed anyway. */
const DRAIN_TIMEOUT_MS = 20_000;
/** Milliseconds for a control plane to leave etcd by itself before it is removed. */
const LEAVE_TIMEOUT_MS = 20_000;

/**
 * Removes a node and every record of it: its pods and the VIP move, its etcd member, its Node and its machine with the
 * disk are deleted, and it is removed from discovery. A physical machine is wiped instead. The node itself need not
 * respond. Finished steps are skipped, so that the next run resumes an interrupted removal.
 * @throws CastleError lifecycle/quorum before anything is touched
 */
export async function removeNode(run: CastleRun, access: ClusterAccess, node: CastleNode): Promise<void> {
  if (node.role === "worker" || run.castle.network.vip !== undefined || access.api === undefined)
    return runRemoval(run, access, node);
  // Without a VIP that moves away, the client may use the node's own API server, which hangs once it has left etcd.
  const api = await openApiWithout(run, node);
  try {
    await runRemoval(run, { ...access, api }, node);
  } finally {
    api.close();
  }
}

async function runRemoval(run: CastleRun, access: ClusterAccess, node: CastleNode): Promise<void> {
  const { name } = node;
  // Only a node that accepts this cluster's credentials is asked to cooperate.
  const isAlive = (await queryNode(run, access, node)) === "ours";
  if (node.role === "controlplane") {
    // First of all: if etcd does not allow the removal, the node is not even drained.
    await assertQuorumSafe(run, access.clients, { what: `Removing ${name}`, step: removalStep(node) });
  }
  if (isAlive) {
    await keepAddress(run, access.clients, node);
    await runStep(run.report, { id: `drain-${name}`, title: `${name}: pods evicted` }, () =>
      drainNode(run, access, name),
    );
  }
  if (isAlive && node.role === "controlplane" && run.castle.network.vip !== undefined) {
    await runStep(run.report, { id: `vip-${name}`, title: `${name}: VIP released` }, () =>
      handOverVip(run, access.clients, node),
    );
  }
  if (node.role === "controlplane") {
    await runStep(run.report, { id: `etcd-${name}`, title: `${name}: removed from etcd` }, () =>
      removeFromEtcd(run, access, node, isAlive),
    );
  }
  if (isAlive) await shutDownStorageNodes(run, [node]);
  await runStep(run.report, { id: `node-${name}`, title: `${name}: Node deleted` }, () =>
    deleteKubernetesNode(run, access, name),
  );
  const title = `${name}: machine ${node.metal ? "wiped" : "deleted"}`;
  await runStep(run.report, { id: `machine-${name}`, title }, async () => {
    if (node.metal !== undefined) return wipePhysical(run, access, node);
    const gone = await deleteMachines(run, `machine-${name}`, [node]);
    const detail = node.storage === undefined ? "with its disk" : "with its system disk";
    return { detail: gone.length === 0 ? "not found" : detail };
  });
  await runStep(run.report, { id: `forget-${name}`, title: `${name}: references removed` }, async () => {
    // The kubelet may have registered again before its machine was deleted.
    await deleteKubernetesNode(run, access, name);
    return forgetInDiscovery(run, access.clients, node);
  });
}

/** Leaves the machine in maintenance mode, with Talos and its other disks. */
async function wipePhysical(run: CastleRun, access: ClusterAccess, node: CastleNode): Promise<StepResult> {
  const context = { ...access, run };
  const found = await queryNode(run, access, node);
  if (found === "ours") {
    await keepAddress(run, access.clients, node);
    await wipeNode(context, node);
    await waitUntilWiped(context, node);
  }
  if (found === "ours" || found === "new")
    return { detail: `it waits in maintenance mode at ${node.address}` };
  if (found === "silent") {
    run.report({
      type: "warning",
      message: `${node.name} does not respond, so it was not wiped: its disk has the cluster's credentials, and it rejoins if it starts`,
      hint: "before you use it again, select the reset entry in its boot menu",
    });
  }
  return { detail: "not wiped", incomplete: true };
}

/** The removal as a step for etcd; undefined if the node is no longer a member. */
export function removalStep(node: CastleNode): (membership: EtcdMembership) => Step | undefined {
  return (membership) => {
    const member = findMember(membership, node);
    return member === undefined ? undefined : { kind: "remove", member: member.id };
  };
}

/** How a node responds to this cluster's credentials; "off": its machine does not run. */
export async function queryNode(
  { signal }: Pick<CastleRun, "signal">,
  { clients, power }: Pick<ClusterAccess, "clients" | "power">,
  node: CastleNode,
): Promise<NodeOwnership["kind"] | "off"> {
  if (node.metal === undefined && (await power.state(node)) !== "running") return "off";
  const { credentials } = clients;
  const endpoint = await clients.endpoint(node);
  return (await queryOwnership({ endpoint, name: node.name, credentials, signal })).kind;
}

async function drainNode({ signal }: CastleRun, { api }: ClusterAccess, name: string) {
  if (api === undefined) return { detail: "no cluster" };
  try {
    if (!(await cordon(api, name, signal))) return { detail: "not registered as a Node" };
    const left = await drainIngressFirst(api, name, { timeout: DRAIN_TIMEOUT_MS, signal });
    return {
      detail: left.length === 0 ? "drained" : `not evicted: ${left.join(", ")}`,
      incomplete: left.length > 0,
    };
  } catch (error) {
    if (error instanceof CastleError && error.code.startsWith("kubernetes/"))
      return { detail: error.message, incomplete: true };
    throw error;
  }
}

async function removeFromEtcd(
  run: CastleRun,
  { clients }: ClusterAccess,
  node: CastleNode,
  isAlive: boolean,
) {
  const { name } = node;
  const assessed = await assertQuorumSafe(run, clients, {
    what: `Removing ${name} from etcd`,
    step: removalStep(node),
  });
  if (assessed?.step.kind !== "remove") return { detail: "not a member" };
  const { member } = assessed.step;
  const hasLeft = isAlive && (await leaveEtcd(run, clients, node));
  // Not through the node itself, which is leaving or does not respond.
  const through = controlPlanes(run.castle).filter(({ name: other }) => other !== name);
  await waitUntilRemoved(run, clients, { member, through });
  return { detail: `${hasLeft ? "left" : "removed"}: ${assessed.reason}` };
}

/** Done explicitly rather than by a Talos reset, so that the result can be checked. */
async function leaveEtcd(
  run: CastleRun,
  clients: ClusterAccess["clients"],
  node: CastleNode,
): Promise<boolean> {
  try {
    await etcdLeave(await clients.trusted(node), { signal: run.signal, deadline: LEAVE_TIMEOUT_MS });
    return true;
  } catch (error) {
    if (isFailure(error)) return false;
    throw error;
  }
}

async function deleteKubernetesNode({ signal }: CastleRun, { api }: ClusterAccess, name: string) {
  if (api === undefined) return { detail: "no cluster" };
  return { detail: (await deleteNode(api, name, signal)) ? "deleted" : "not found" };
}
