import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { assertPlanned, type Partition } from "../../cluster/infrastructure/effects.ts";
import { describeConsole } from "../../cluster/infrastructure/console-hint.ts";
import type { NodeClients } from "../../cluster/infrastructure/node-clients.ts";
import { PowerControl } from "../../cluster/infrastructure/power-control.ts";
import { waitUntilWiped, wipeNode } from "../../cluster/node/wipe-node.ts";
import type { Castle, CastleNode } from "../../spec/castle.ts";
import { isContainer } from "../../spec/driver.ts";
import { poll } from "../../support/poll.ts";
import type { TalosClient } from "../../clients/talos/client.ts";
import { volumeStatuses } from "../../clients/talos/kinds.ts";
import { reset } from "../../clients/talos/machine.ts";
import { listResources } from "../../clients/talos/resources.ts";
import { ignoreLostAnswer, readBootId } from "../../clients/talos/upgrade.ts";

/* `--wipe`: Talos' own way to remove etcd's data, for a control plane that cannot run a pod. */

/** What is wiped, by the name of the node. */
export type Wipes = ReadonlyMap<string, readonly Partition[]>;

export async function hasEtcdPartition(
  { signal }: Pick<CastleRun, "signal">,
  client: TalosClient,
): Promise<boolean> {
  const volumes = await listResources(client, volumeStatuses, { signal });
  return volumes.some(({ id, spec }) => id === "ETCD" && spec.type === "partition");
}

/** Returns the partitions that are wiped with etcd's data. A container has none to select, so it loses everything. */
export function listEtcdPartitions(
  castle: Castle,
  node: CastleNode,
  isSeparate: boolean,
): readonly Partition[] {
  if (isContainer(castle, node)) return ["STATE", "EPHEMERAL", "ETCD"];
  return isSeparate ? ["ETCD"] : ["EPHEMERAL", "ETCD"];
}

/** Wipes it, and waits until the node has restarted. @throws CastleError lifecycle/unplanned, lifecycle/timed-out */
export async function wipeEtcdPartition(
  run: CastleRun,
  clients: NodeClients,
  node: CastleNode,
): Promise<void> {
  const { castle, signal, timeout } = run;
  if (isContainer(castle, node)) {
    const context = { run, clients, power: new PowerControl(run) };
    await wipeNode(context, node);
    return waitUntilWiped(context, node);
  }
  const client = await clients.trusted(node);
  const partition = (await hasEtcdPartition(run, client)) ? "ETCD" : "EPHEMERAL";
  assertPlanned(run, partition, [node]);
  const before = await readBootId(client, { signal });
  await reset(client, { graceful: false, reboot: true, partitions: [partition], signal }).catch(
    ignoreLostAnswer,
  );
  const hasRestarted = async () =>
    ((await readBootId(client, { signal }).catch(ignoreFailure)) ?? before) !== before || undefined;
  const onTimeout = () =>
    new CastleError("lifecycle/timed-out", {
      message: `${node.name} did not come back within ${timeout / 1000} s after the wipe of ${partition}`,
      hint: `${describeConsole(castle, node)}; run the same command again to continue`,
    });
  await poll(hasRestarted, { interval: 500, timeout, signal, onTimeout });
}
