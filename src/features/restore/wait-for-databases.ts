import { formatId } from "../../clients/kubernetes/model/meta.ts";
import { PostgresClusters } from "../../clients/kubernetes/model/operators.ts";
import { type Api, listIfServed } from "../../clients/kubernetes/model/read.ts";
import { tryPoll } from "../../support/poll.ts";
import type { MissingWorkload } from "./documents.ts";

const POLL_INTERVAL_MS = 2_000;

/**
 * While CloudNativePG recovers a database from its archive, no pod is unready, so only the Cluster shows that.
 * @returns the databases that still have no ready instance
 */
export async function waitForDatabases(
  api: Api,
  { signal, timeout }: { readonly signal: AbortSignal; readonly timeout: number },
): Promise<readonly MissingWorkload[]> {
  const listStarting = async () =>
    ((await listIfServed(api, PostgresClusters, { signal })) ?? []).filter(
      ({ metadata: { annotations }, status }) =>
        status.readyInstances === 0 &&
        annotations["cnpg.io/hibernation"] !== "on" &&
        annotations["cnpg.io/fencedInstances"] === undefined,
    );
  const isDone = async () => (await listStarting()).length === 0 || undefined;
  if (await tryPoll(isDone, { interval: POLL_INTERVAL_MS, timeout, signal })) return [];
  return (await listStarting()).map((cluster) => ({
    object: `Cluster ${formatId(cluster)}`,
    message: "The database has no ready instance yet, and may still be recovering. To follow it, run",
    command: `castle kubectl -- -n ${cluster.metadata.namespace} get pods -l cnpg.io/cluster=${cluster.metadata.name}`,
  }));
}
