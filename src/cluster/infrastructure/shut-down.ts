import { isFailure } from "../../support/errors/failure.ts";
import { runStep } from "../../support/journal/step.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { isContainer } from "../../spec/driver.ts";
import { tryPoll } from "../../support/poll.ts";
import { shutdown } from "../../clients/talos/machine.ts";
import { queryOwnership } from "../../clients/talos/node-ownership.ts";
import { machineState } from "../../clients/talos/stage.ts";
import type { CastleRun } from "./castle-run.ts";
import { type ClusterAccess, withClusterAccess } from "./cluster-access.ts";
import { listAdoptedDisks } from "./data-disks.ts";

const REQUEST_TIMEOUT_MS = 10_000;

/**
 * Stops the pods and flushes the data disks of machines that are about to be deleted, because deleting cuts the power.
 * A node that does not respond is only reported.
 */
export async function shutDownStorageNodes(run: CastleRun, nodes: readonly CastleNode[]): Promise<void> {
  const adopted = await listAdoptedDisks(run, nodes);
  const withDisk = nodes.filter(
    ({ name, storage }) => storage !== undefined || adopted.some(({ node }) => node === name),
  );
  if (withDisk.length === 0 || (await run.store.get("talosconfig")) === undefined) return;
  await withClusterAccess(run, (access) =>
    Promise.all(withDisk.map((node) => shutDownStorageNode(run, access, node))),
  );
}

async function shutDownStorageNode(
  run: CastleRun,
  { clients, power }: ClusterAccess,
  node: CastleNode,
): Promise<void> {
  const { report, signal, timeout } = run;
  const isOff = async () => ((await power.state(node)) === "running" ? undefined : true);
  if (await isOff()) return;
  const call = { signal, deadline: REQUEST_TIMEOUT_MS };
  const askGuest = async () => shutdown(await clients.trusted(node), call);
  const stop = async () => {
    // Talos in a container rejects the request, but responds to the power button.
    if (isContainer(run.castle, node)) {
      await machineState(await clients.trusted(node), call);
      return power.off(node, { askGuest, timeout });
    }
    // Unlike the power button of a VM ID, this request reaches only a node of this cluster.
    await askGuest();
    return tryPoll(isOff, { interval: 500, timeout, signal });
  };
  await runStep(report, { id: `shutdown-${node.name}`, title: `${node.name}: shut down` }, async () => {
    try {
      const query = {
        endpoint: await clients.endpoint(node),
        name: node.name,
        credentials: clients.credentials,
      };
      // After a reset, nothing has the data disk open.
      if ((await queryOwnership({ ...query, signal })).kind === "new")
        return { detail: "not needed: it has no configuration" };
      if (await stop()) return undefined;
      return { detail: `forced off after ${timeout / 1000} s`, incomplete: true };
    } catch (error) {
      if (!isFailure(error)) throw error;
      return { detail: `forced off: ${error.message}`, incomplete: true };
    }
  });
}
