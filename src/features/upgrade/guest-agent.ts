import { ignoreFailure } from "../../support/errors/failure.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { hasGuestAgent } from "../../spec/driver.ts";
import { runsGuestAgent, waitsForAgentDevice } from "../../clients/talos/guest-agent.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import type { NodeClients } from "../../cluster/infrastructure/node-clients.ts";
import { listTalosNodes, type UpgradeStep } from "./path.ts";
import type { DeviceChanges } from "./documents.ts";

type Run = Pick<CastleRun, "castle" | "signal">;

/** The nodes that do not finish booting only because their machines lack the guest agent's device. */
export async function listNodesWithoutDevice(
  { castle, signal }: Run,
  clients: NodeClients,
): Promise<readonly CastleNode[]> {
  const isWaiting = async (node: CastleNode) => waitsForAgentDevice(await clients.trusted(node), { signal });
  const waiting = await Promise.all(castle.nodes.map((node) => isWaiting(node).catch(ignoreFailure)));
  return castle.nodes.filter((_, index) => waiting[index] === true);
}

export async function planDeviceChanges(
  run: Run,
  clients: NodeClients,
  steps: readonly UpgradeStep[],
): Promise<DeviceChanges> {
  const { castle, signal } = run;
  const waiting = steps.length === 0 ? [] : await listNodesWithoutDevice(run, clients);
  const add = waiting.map(({ name }) => name);
  const remove: string[] = [];
  for (const node of castle.nodes.filter(({ name }) => listTalosNodes(steps).has(name))) {
    const hasAgent = await runsGuestAgent(await clients.trusted(node), { signal });
    if (hasAgent !== hasGuestAgent(node)) (hasAgent ? remove : add).push(node.name);
  }
  return { add, remove };
}
