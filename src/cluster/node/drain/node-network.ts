import { CastleError } from "../../../support/errors/castle-error.ts";
import { ignoreUnreachableApi } from "../../../support/errors/failure.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { listReadyAgents } from "../../../clients/kubernetes/network-agents.ts";
import { poll } from "../../../support/poll.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";

interface Restart {
  readonly node: string;
  /** What `listReadyAgents` returned before the restart. */
  readonly before: readonly string[];
  readonly command: "up" | "upgrade";
}

/**
 * Waits until a restarted node can connect pods again. It is Ready long before, because its CNI configuration is on its
 * disk, and for a while the API still shows the pods of its last boot.
 * @throws CastleError lifecycle/timed-out, lifecycle/upgrade-failed
 */
export async function waitForNodeNetwork(
  { signal, timeout }: Pick<CastleRun, "signal" | "timeout">,
  api: Pick<KubernetesApi, "call">,
  { node, before, command }: Restart,
): Promise<void> {
  const check = async () => {
    const now = (await listReadyAgents(api, node, signal).catch(ignoreUnreachableApi)) ?? [];
    return now.filter((id) => !before.includes(id)).length >= before.length ? true : undefined;
  };
  await poll(check, {
    interval: 1_000,
    timeout,
    signal,
    onTimeout: () =>
      new CastleError(command === "up" ? "lifecycle/timed-out" : "lifecycle/upgrade-failed", {
        message: `${node} has restarted, but its pod network is not ready after ${timeout / 1000} s`,
        hint: `castle doctor shows the cause; fix it, then run castle ${command} again`,
        details: { node },
      }),
  });
}
