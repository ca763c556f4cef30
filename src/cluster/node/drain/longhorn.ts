import { CastleError } from "../../../support/errors/castle-error.ts";
import type { Api } from "../../../clients/kubernetes/model/read.ts";
import { poll } from "../../../support/poll.ts";
import { listReplicas } from "../../volumes/longhorn-replicas.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";

/**
 * Waits while Longhorn copies a volume from these nodes to another one. Its budgets protect only the last replica, and
 * a command that is run again would take the degraded volume for one that was broken before.
 * @throws CastleError lifecycle/storage-at-risk
 */
export async function waitForRebuilds(
  { report, signal, timeout }: Pick<CastleRun, "report" | "signal" | "timeout">,
  api: Api,
  nodes: readonly string[],
): Promise<void> {
  let last = "";
  const check = async () => {
    const replicas = await listReplicas(api, signal);
    const sources = new Set(
      replicas
        .filter(({ isComplete, nodeID }) => isComplete && nodes.includes(nodeID))
        .map(({ volumeName }) => volumeName),
    );
    const volumes = replicas.filter(
      ({ isRebuilding, volumeName, nodeID }) =>
        isRebuilding && sources.has(volumeName) && !nodes.includes(nodeID),
    );
    if (volumes.length === 0) return true;
    const message = `Longhorn is rebuilding ${volumes.map(({ volumeName }) => volumeName).join(", ")}`;
    if (last === "") report({ type: "warning", message: `${message}. Waiting before the drain` });
    last = message;
    return undefined;
  };
  const onTimeout = () =>
    new CastleError("lifecycle/storage-at-risk", {
      message: `${nodes.join(", ")} was not taken down: after ${timeout / 1000} s, ${last}`,
      hint: "wait until the volumes are healthy, then run the same command again, if necessary with a longer --timeout",
      details: { nodes },
    });
  await poll(check, { interval: 1_000, maxInterval: 5_000, timeout, signal, onTimeout });
}
