import { isFailure } from "../../support/errors/failure.ts";
import { runStep } from "../../support/journal/step.ts";
import { deleteNode } from "../../clients/kubernetes/node-removal.ts";
import type { Step } from "../../cluster/infrastructure/quorum/step.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { controlPlanes } from "../../spec/control-planes.ts";
import { etcdLeave } from "../../clients/talos/etcd.ts";
import type { NodeOwnership } from "../../clients/talos/node-ownership.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import type { ClusterAccess } from "../../cluster/infrastructure/cluster-access.ts";
import { forgetInDiscovery } from "../../cluster/infrastructure/discovery.ts";
import { type EtcdMembership, findMember } from "../../cluster/infrastructure/etcd/membership.ts";
import { assertQuorumSafe } from "../../cluster/infrastructure/etcd/quorum-guard.ts";
import { waitUntilRemoved } from "../../cluster/infrastructure/etcd/remove-member.ts";
import { shutDownStorageNodes } from "../../cluster/infrastructure/shut-down.ts";
import { waitUntilWiped, wipeNode } from "../../cluster/node/wipe-node.ts";
import { openApiWithout } from "../../cluster/infrastructure/direct-api.ts";
import type { Baseline } from "../../cluster/node/drain/baseline.ts";
import { takeDown } from "../../cluster/node/drain/take-down.ts";
import { openGuest } from "../../cluster/infrastructure/guest.ts";
import type { UnfinishedOperation } from "../../formats/home/ledger.ts";
import { trackOperation } from "../../cluster/infrastructure/ledger/unfinished.ts";
import { getShare } from "../../cluster/infrastructure/providers.ts";
import { keepAddress } from "../../cluster/infrastructure/physical/keep-address.ts";
import { assertPlanned } from "../../cluster/infrastructure/effects.ts";
import { keepAdoptedDisks } from "../../cluster/infrastructure/data-disks.ts";

/** Milliseconds for a control plane to leave etcd by itself before it is removed. */
const LEAVE_TIMEOUT_MS = 20_000;

/**
 * Removes a node and every record of it: its pods and the VIP move, its etcd member, its Node and its machine with the
 * disk are deleted, and it is removed from discovery. A physical machine is wiped instead. The node itself need not
 * respond. Finished steps are skipped, so that the next run resumes an interrupted removal.
 * @param operation recorded as unfinished once the node is drained; until then, a failure leaves the node in service
 * @returns what was ready before
 * @throws CastleError lifecycle/quorum, lifecycle/drain-blocked, lifecycle/storage-at-risk
 */
export async function removeNode(
  run: CastleRun,
  access: ClusterAccess,
  node: CastleNode,
  operation: UnfinishedOperation,
): Promise<Baseline> {
  const { clients } = access;
  const { manager } = await run.infrastructure.provider(node);
  if (manager !== undefined) assertPlanned(run, "delete-machine", [node]);
  const found = await queryNode(run, access, node);
  // Only a node that accepts this cluster's credentials is asked to cooperate.
  const isAlive = found === "ours";
  const assertAllowed = async () => {
    if (node.role === "controlplane")
      await assertQuorumSafe(run, clients, { what: `Removing ${node.name}`, step: removalStep(node) });
    if (isAlive) await keepAddress(run, clients, node);
  };
  const absence = operation.verb === "scale" ? "removal" : "replacement";
  const isDead = found === "off" || found === "new";
  // The node's own API server hangs once it has left etcd.
  const api = access.api && (await openApiWithout(run, node));
  return takeDown({ run, clients, api }, { nodes: [node], absence, assertAllowed, isDead }, () =>
    trackOperation(run.home, operation, () =>
      deleteDrainedNode(run, { ...access, api }, node, { isAlive, keepsDisks: absence === "replacement" }),
    ),
  ).finally(() => api?.close());
}

async function deleteDrainedNode(
  run: CastleRun,
  access: ClusterAccess,
  node: CastleNode,
  { isAlive, keepsDisks }: { readonly isAlive: boolean; readonly keepsDisks: boolean },
): Promise<void> {
  const { name } = node;
  if (node.role === "controlplane") {
    await runStep(run.report, { id: `etcd-${name}`, title: `${name}: removed from etcd` }, () =>
      removeFromEtcd(run, access, node, isAlive),
    );
  }
  if (isAlive) await shutDownStorageNodes(run, [node]);
  await runStep(run.report, { id: `node-${name}`, title: `${name}: Node deleted` }, () =>
    deleteKubernetesNode(run, access, name),
  );
  if (keepsDisks) await keepAdoptedDisks(run, [node]);
  const { provider, run: own } = await getShare(run, node);
  await provider.discard(own, node, {
    isFinal: !keepsDisks,
    guest: await openGuest(run, access.clients, node),
    wipe: async () => {
      await wipeNode({ ...access, run }, node);
      await waitUntilWiped({ ...access, run }, node);
    },
  });
  await runStep(run.report, { id: `forget-${name}`, title: `${name}: references removed` }, async () => {
    // The kubelet may have registered again before its machine was deleted.
    await deleteKubernetesNode(run, access, name);
    return forgetInDiscovery(run, access.clients, node);
  });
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
  const state = await power.state(node);
  if (state === "stopped" || state === "missing") return "off";
  return (await openGuest({ signal }, clients, node)).readOwnership();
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
