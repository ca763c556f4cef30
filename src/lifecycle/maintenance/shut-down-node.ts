import { CastleError } from "../../errors/castle-error.ts";
import { ignoreFailure, isFailure } from "../../errors/failure.ts";
import { runStep } from "../../journal/step.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { tryPoll } from "../../support/poll.ts";
import { shutdown } from "../../talos/machine.ts";
import { machineState } from "../../talos/stage.ts";
import type { CastleRun } from "../castle-run.ts";
import type { ClusterAccess } from "../infrastructure/cluster-access.ts";
import { listMachines } from "../infrastructure/machines.ts";

const REQUEST_TIMEOUT_MS = 5_000;

export interface NodeShutdown {
  readonly name: string;
  /** `unconfirmed`: it no longer responds, and no hypervisor reports its power. */
  readonly outcome: "shut down" | "was off" | "forced off" | "unconfirmed" | "failed";
  readonly reason?: string;
}

/**
 * Shuts a node down through its provider, or else through Talos. It reports a failure instead of throwing it.
 * @param timeout milliseconds after which the power is cut, if that is possible
 */
export async function shutDownNode(
  run: CastleRun,
  access: ClusterAccess,
  node: CastleNode,
  timeout: number,
): Promise<NodeShutdown> {
  const { name } = node;
  const { result } = await runStep(
    run.report,
    { id: `shutdown-${name}`, title: `${name}: shut down` },
    async () => {
      const result = { name, ...(await powerOff(run, access, node, timeout)) };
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
  { castle, infrastructure, signal }: CastleRun,
  { clients, power }: ClusterAccess,
  node: CastleNode,
  timeout: number,
): Promise<Omit<NodeShutdown, "name">> {
  const end = performance.now() + timeout;
  const remaining = () => Math.max(0, end - performance.now());
  const call = { signal, deadline: REQUEST_TIMEOUT_MS };
  const askGuest = async () => shutdown(await clients.trusted(node), call);
  let reason = `it still responds after ${Math.round(timeout / 1000)} s`;
  if (node.metal === undefined) {
    try {
      const machines = await listMachines({ castle: { ...castle, nodes: [node] }, infrastructure, signal });
      // Its VM ID alone may belong to another machine by now.
      const state = machines.some(({ vmid }) => vmid === node.vmid) ? await power.state(node) : "unknown";
      if (state === "stopped") return { outcome: "was off" };
      if (state === "running")
        return {
          outcome: (await power.off(node, { askGuest, timeout: remaining() })) ? "shut down" : "forced off",
        };
    } catch (error) {
      if (!isFailure(error)) throw error;
      reason = error.message;
    }
  }
  const isSilent = async () =>
    await machineState(await clients.trusted(node), call).then(() => undefined, explainSilence);
  if ((await isSilent()) === true) return { outcome: "unconfirmed", reason: "it does not respond" };
  await askGuest().catch(ignoreFailure);
  if ((await tryPoll(isSilent, { interval: 500, timeout: remaining(), signal })) === undefined)
    return { outcome: "failed", reason };
  return { outcome: "unconfirmed", reason: "it no longer responds" };
}

/** A node that refuses castle's credentials is still running. */
function explainSilence(error: unknown): true | undefined {
  if (!isFailure(error)) throw error;
  return error.code === "talos/refused" ? undefined : true;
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
