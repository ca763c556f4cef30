import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure, isFailure } from "../../support/errors/failure.ts";
import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { readBootId } from "../../clients/talos/upgrade.ts";
import { listLostVolumes } from "../../cluster/volumes/locations.ts";
import { PHYSICAL_HINT, type RestartContext, waitForSystem } from "./restart-node.ts";
import type { TalosInstaller } from "./talos-installer.ts";
import { assertDowngradable, downgradeEtcd, planEtcdDowngrade } from "./etcd-downgrade.ts";
import { describeStranded, findStrandedNodes } from "./stranded-nodes.ts";

export interface RecoveryContext extends RestartContext {
  readonly api: KubernetesApi;
  readonly installer: TalosInstaller;
  /** Recreates the node's machine with this Talos version. @throws CastleError lifecycle/quorum before anything is touched */
  readonly replaceNode: (node: CastleNode, talos: string) => Promise<unknown>;
}

/** A node that did not come back after a Talos upgrade. */
interface LostNode {
  readonly from: string;
  readonly to: string;
  /** The last observed state. */
  readonly reason: string;
}

/**
 * Recovers a node that is unreachable even after a power cycle, by rolling back to its previous boot slot or else
 * replacing the machine. In both cases it runs the old version, and the upgrade ends here, because the new one may fail
 * everywhere.
 * @throws CastleError lifecycle/upgrade-failed always; lifecycle/quorum if a control plane must not be replaced
 */
export async function recoverNode(
  context: RecoveryContext,
  node: CastleNode,
  lost: LostNode,
): Promise<never> {
  const { run, api, replaceNode } = context;
  const { name } = node;
  const { from, to, reason } = lost;
  const warn = (message: string) => run.report({ type: "warning", message });
  await prepareEtcd(context, node, lost);
  warn(`${reason}. Rolling back to Talos ${from} in its other boot slot`);
  const failure = await rollBack(context, node, from);
  if (failure === undefined)
    throw endError(node, `${name} did not work with Talos ${to} and was rolled back to ${from}`);
  const stranded = (await findStrandedNodes(run, context.clients)).find((one) => one.node.name === name);
  if (stranded !== undefined) {
    throw new CastleError("lifecycle/upgrade-failed", {
      message: `${reason}. After the rollback, ${describeStranded(stranded)}`,
      hint: "castle upgrade returns it to the newer Talos; the data is intact",
      details: { node: name },
    });
  }
  if (node.metal !== undefined) {
    throw new CastleError("lifecycle/upgrade-failed", {
      message: `${name} is still unreachable, and castle cannot restart a physical machine: ${failure}`,
      hint: PHYSICAL_HINT,
      details: { node: name },
    });
  }
  const volumes = await listLostVolumes(api, run.signal, [name]);
  if (volumes.length > 0) {
    throw new CastleError("lifecycle/upgrade-failed", {
      message: `${name} is still unreachable, and was not replaced because its disk has the data of ${volumes.join(", ")}: ${failure}`,
      hint: `check its console in the hypervisor; to discard that data: castle replace ${name}`,
      details: { node: name, volumes },
    });
  }
  warn(`${name} could not be rolled back: ${failure}. Replacing it with a new machine running Talos ${from}`);
  await replaceNode(node, from);
  throw endError(
    node,
    `${name} did not come back with Talos ${to} and was replaced with a new machine running ${from}`,
  );
}

/** @throws CastleError lifecycle/upgrade-failed if the older etcd would refuse the data, on this machine or a new one */
async function prepareEtcd(
  { run, clients }: RecoveryContext,
  { name }: CastleNode,
  { from, to, reason }: LostNode,
): Promise<void> {
  const downgrade = await planEtcdDowngrade(run, clients, [{ name, from: to, to: from }]);
  if (downgrade === undefined) return;
  // The others convert nothing while this member is down. If it is the only one, just the older etcd can tell whether
  // it has, and that leaves newer data untouched.
  if (!downgrade.isConverted && downgrade.unreachable.includes(name)) return;
  try {
    await assertDowngradable(run, clients, downgrade);
  } catch (error) {
    if (!isFailure(error)) throw error;
    throw new CastleError("lifecycle/upgrade-failed", {
      message: `${reason}. It was not rolled back. ${error.message}`,
      hint: `check its console, then run castle upgrade again; if the machine is lost, set talos.version to ${to} in castle.yaml, and castle replace ${name} recreates it with an empty system disk`,
      details: { node: name },
    });
  }
  await downgradeEtcd(run, clients, downgrade);
}

/** @returns why the node does not run its old Talos; undefined: it does */
async function rollBack(
  context: RecoveryContext,
  node: CastleNode,
  from: string,
): Promise<string | undefined> {
  const { clients, installer, run } = context;
  try {
    const client = await clients.trusted(node);
    const before = await readBootId(client, { signal: run.signal }).catch(ignoreFailure);
    await installer.rollBack(node);
    await waitForSystem(context, node, { before, to: from });
    return undefined;
  } catch (error) {
    if (isFailure(error)) return error.message;
    throw error;
  }
}

function endError({ name }: CastleNode, message: string): CastleError {
  return new CastleError("lifecycle/upgrade-failed", {
    message,
    hint: "castle events shows what happened; run castle upgrade to retry, or add --until to stop before this step",
    details: { node: name },
  });
}
