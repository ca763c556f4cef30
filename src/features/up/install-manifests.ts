import { ignoreFailure } from "../../support/errors/failure.ts";
import { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { tryPoll } from "../../support/poll.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import type { NodeClients } from "../../cluster/infrastructure/node-clients.ts";
import { applyTalosManifests, readTalosManifests } from "../../cluster/infrastructure/talos-manifests.ts";

/** Milliseconds. A new API has no kube-system for a moment. */
const POLL_INTERVAL_MS = 250;
const TIMEOUT_MS = 20_000;

/**
 * Applies the manifests that nodes need to join a new cluster. Talos does this too, but up to 14 s later: it connects
 * through KubePrism, which has not found an API server yet and does not recheck immediately. A failure here is
 * therefore harmless.
 */
export async function installManifests(
  run: Pick<CastleRun, "castle" | "signal">,
  clients: NodeClients,
  api: KubernetesApi,
): Promise<void> {
  const apply = () =>
    readTalosManifests(run, clients)
      .then(({ own }) => applyTalosManifests(api, own, run.signal))
      .then(() => true, ignoreFailure);
  await tryPoll(apply, { interval: POLL_INTERVAL_MS, timeout: TIMEOUT_MS, signal: run.signal });
}
