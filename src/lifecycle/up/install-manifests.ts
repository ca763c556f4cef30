import { ignoreFailure } from "../../errors/failure.ts";
import { KubernetesApi } from "../../kubernetes/api.ts";
import { tryPoll } from "../../support/poll.ts";
import type { Secret } from "../../support/secret.ts";
import type { CastleRun } from "../castle-run.ts";
import type { NodeClients } from "../infrastructure/node-clients.ts";
import { applyTalosManifests, readTalosManifests } from "../infrastructure/talos-manifests.ts";

/** Milliseconds. A new API has no kube-system for a moment. */
const POLL_INTERVAL_MS = 250;
const TIMEOUT_MS = 20_000;

/**
 * Gives a new cluster what its nodes need to join. Talos does it as well, up to 14 s later: its way to the API is its
 * node's KubePrism, which has found no API server by then and does not look again at once. So a failure is no error.
 */
export async function installManifests(
  run: Pick<CastleRun, "castle" | "signal">,
  clients: NodeClients,
  access: Secret,
): Promise<void> {
  const api = new KubernetesApi(access);
  const apply = () =>
    readTalosManifests(run, clients)
      .then(({ own }) => applyTalosManifests(api, own, run.signal))
      .then(() => true, ignoreFailure);
  try {
    await tryPoll(apply, { interval: POLL_INTERVAL_MS, timeout: TIMEOUT_MS, signal: run.signal });
  } finally {
    api.close();
  }
}
