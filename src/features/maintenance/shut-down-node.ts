import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { runStep } from "../../support/journal/step.ts";
import type { CastleNode } from "../../spec/castle.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { shutDownGuest } from "../../clients/machines/shut-down-guest.ts";
import type { ShutdownResult } from "../../clients/machines/provider.ts";
import { openGuest } from "../../cluster/infrastructure/guest.ts";
import type { NodeClients } from "../../cluster/infrastructure/node-clients.ts";
import { getShare } from "../../cluster/infrastructure/providers.ts";

export interface NodeShutdown extends ShutdownResult {
  readonly name: string;
}

/**
 * Shuts a node down through its provider, or else through Talos. It reports a failure instead of throwing it.
 * @param clients undefined: there is no talosconfig
 * @param timeout milliseconds after which the power is cut, if that is possible
 */
export async function shutDownNode(
  run: CastleRun,
  clients: NodeClients | undefined,
  node: CastleNode,
  timeout: number,
): Promise<NodeShutdown> {
  const { name } = node;
  const { result } = await runStep(
    run.report,
    { id: `shutdown-${name}`, title: `${name}: shut down` },
    async () => {
      const result = { name, ...(await powerOff(run, clients, node, timeout)) };
      const detail = result.outcome === "shut down" ? {} : { detail: result.reason ?? result.outcome };
      return {
        result,
        ...detail,
        incomplete: result.outcome === "forced off" || result.outcome === "failed",
      };
    },
  );
  return result;
}

async function powerOff(
  run: CastleRun,
  clients: NodeClients | undefined,
  node: CastleNode,
  timeout: number,
): Promise<ShutdownResult> {
  const guest = clients && (await openGuest(run, clients, node));
  // The hypervisor's token may be missing.
  const share = await getShare({ ...run, castle: { ...run.castle, nodes: [node] } }, node).catch(
    ignoreFailure,
  );
  return share === undefined
    ? shutDownGuest(guest, timeout, run.signal)
    : share.provider.shutDown(share.run, node, guest, timeout);
}

/** @throws CastleError lifecycle/still-running */
export function assertAllOff(nodes: readonly NodeShutdown[]): void {
  const failed = nodes.filter(({ outcome }) => outcome === "failed");
  if (failed.length === 0) return;
  throw new CastleError("lifecycle/still-running", {
    message: failed.map(({ name, reason }) => `${name} is still running: ${reason}`).join("; "),
    hint: "run the same command again, or shut the machine down yourself",
    details: { nodes },
  });
}
