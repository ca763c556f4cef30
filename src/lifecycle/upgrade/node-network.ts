import { CastleError } from "../../errors/castle-error.ts";
import { ignoreSilentApi } from "../../errors/failure.ts";
import type { KubernetesApi } from "../../kubernetes/api.ts";
import { listReadyAgents } from "../../kubernetes/network-agents.ts";
import { poll } from "../../support/poll.ts";
import type { CastleRun } from "../castle-run.ts";

/**
 * Waits until a restarted node can connect pods again. It is Ready long before, because its CNI configuration is on its
 * disk, and for a while the API still shows the pods of its last boot.
 * @param before what `listReadyAgents` returned before the restart
 * @throws CastleError lifecycle/upgrade-failed
 */
export async function waitForNodeNetwork(
  { signal, timeout }: Pick<CastleRun, "signal" | "timeout">,
  api: Pick<KubernetesApi, "call">,
  node: string,
  before: readonly string[],
): Promise<void> {
  const check = async () => {
    const now = (await listReadyAgents(api, node, signal).catch(ignoreSilentApi)) ?? [];
    return now.filter((id) => !before.includes(id)).length >= before.length ? true : undefined;
  };
  await poll(check, {
    interval: 1_000,
    timeout,
    signal,
    onTimeout: () =>
      new CastleError("lifecycle/upgrade-failed", {
        message: `${node} has restarted, but its pod network is not ready after ${timeout / 1000} s`,
        hint: "castle doctor names the cause; castle upgrade goes on from here",
        details: { node },
      }),
  });
}
