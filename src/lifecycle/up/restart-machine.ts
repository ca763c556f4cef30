import { CastleError } from "../../errors/castle-error.ts";
import { ignoreFailure } from "../../errors/failure.ts";
import type { ChangeOptions, ShutdownOptions } from "../../machines/provider.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { poll } from "../../support/poll.ts";
import { shutdown } from "../../talos/machine.ts";
import { ignoreLostAnswer, readBootId, reboot } from "../../talos/upgrade.ts";
import type { CastleRun } from "../castle-run.ts";
import { describeConsole } from "../infrastructure/console-hint.ts";
import { applyMachineChange } from "../infrastructure/machines.ts";
import { NodeClients } from "../infrastructure/node-clients.ts";

/**
 * Restarts a node gracefully: Talos releases the VIP and stops etcd first. A virtual machine gets its pending changes
 * while it is off. A physical one reboots itself, because castle could not switch it on again.
 * @throws CastleError infra/machine-running, infra/foreign-machine, infra/start-failed, talos/unreachable
 */
export async function restartMachine(
  run: CastleRun,
  clients: NodeClients,
  node: CastleNode,
  options: ChangeOptions & Pick<ShutdownOptions, "timeout">,
): Promise<void> {
  const { signal } = run;
  const client = await clients.trusted(node);
  if (node.metal === undefined)
    return applyMachineChange(run, node, { ...options, askGuest: () => shutdown(client, { signal }) });
  const before = await readBootId(client, { signal });
  await reboot(client, { signal }).catch(ignoreLostAnswer);
  const timeout = options.timeout + run.timeout;
  const hasRestarted = async () => {
    const boot = await readBootId(client, { signal, deadline: 5_000 }).catch(ignoreFailure);
    return (boot ?? before) === before ? undefined : true;
  };
  const onTimeout = () =>
    new CastleError("talos/unreachable", {
      message: `${node.name} (${node.address}) did not come back from its restart within ${timeout / 1000} s`,
      hint: `${describeConsole(run.castle, node)}; castle up continues from here, and the remaining nodes were not changed`,
      details: { node: node.name, address: node.address },
    });
  await poll(hasRestarted, { interval: 1_000, timeout, signal, onTimeout });
}
