import { isFailure } from "../../support/errors/failure.ts";
import { runStep } from "../../support/journal/step.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { machineState } from "../../clients/talos/stage.ts";
import type { CastleRun } from "./castle-run.ts";
import { type ClusterAccess, withClusterAccess } from "./cluster-access.ts";
import { listAdoptedDisks } from "./data-disks.ts";
import { openGuest } from "./guest.ts";
import { getShare } from "./providers.ts";

const REQUEST_TIMEOUT_MS = 10_000;

/**
 * Stops the pods and flushes the data disks of machines that are about to be deleted, because deleting cuts the power.
 * As in `castle stop`, high availability is told first, or it would start them again. A node that does not respond is only
 * reported.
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
  if ((await power.state(node)) !== "running") return;
  await runStep(report, { id: `shutdown-${node.name}`, title: `${node.name}: shut down` }, async () => {
    try {
      const guest = await openGuest(run, clients, node);
      // After a reset, nothing has the data disk open.
      if ((await guest.readOwnership()) === "new") return { detail: "not needed: it has no configuration" };
      // A node that hangs would only use up the timeout.
      await machineState(guest.client, { signal, deadline: REQUEST_TIMEOUT_MS });
      const { provider, run: own } = await getShare(run, node);
      const { outcome, reason } = await provider.shutDown(own, node, guest, timeout);
      if (outcome === "forced off")
        return { detail: `forced off after ${timeout / 1000} s`, incomplete: true };
      return reason === undefined ? undefined : { detail: reason, incomplete: true };
    } catch (error) {
      if (!isFailure(error)) throw error;
      return { detail: `forced off: ${error.message}`, incomplete: true };
    }
  });
}
