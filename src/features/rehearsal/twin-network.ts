import { CastleError } from "../../support/errors/castle-error.ts";
import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { readNetworkAgents } from "../../clients/kubernetes/network-agents.ts";
import { poll } from "../../support/poll.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";

/** Without its pod network, a twin shows nothing. @throws CastleError lifecycle/timed-out */
export async function waitForTwinNetwork(
  { signal, timeout }: Pick<CastleRun, "signal" | "timeout">,
  api: Pick<KubernetesApi, "call">,
): Promise<void> {
  const check = async () => {
    const { ready, wanted } = await readNetworkAgents(api, signal);
    return ready >= wanted ? true : undefined;
  };
  await poll(check, {
    interval: 2_000,
    timeout,
    signal,
    onTimeout: () =>
      new CastleError("lifecycle/timed-out", {
        message: `Nothing was tested: the pod network did not start on the twin within ${timeout / 1000} s`,
        hint: "it may need an image, a network card or a kernel feature that this machine lacks; try another machine, or leave out --rehearse or --apps",
      }),
  });
}
