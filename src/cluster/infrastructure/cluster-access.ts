import { KubernetesApi, withApi } from "../../clients/kubernetes/api.ts";
import { MISSING_SECRETS_HINT, requireSecret } from "../../clients/secrets/require-secret.ts";
import { readCredentials } from "../../clients/talos/talosconfig.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { CastleRun } from "./castle-run.ts";
import { TRANSIENT_ERRORS } from "../../clients/kubernetes/conditions.ts";
import { poll } from "../../support/poll.ts";
import { abortAfter } from "../../support/abort-after.ts";
import { localKubeconfig } from "./client-config.ts";
import { NodeClients } from "./node-clients.ts";
import { PowerControl } from "./power-control.ts";

/** Clients for everything that runs in a cluster. */
export interface ClusterAccess {
  readonly clients: NodeClients;
  /** Undefined: the cluster has no kubeconfig yet. */
  readonly api: KubernetesApi | undefined;
  readonly power: PowerControl;
}

/** @throws CastleError lifecycle/not-raised */
export async function withClusterAccess<T>(
  run: CastleRun,
  work: (access: ClusterAccess) => Promise<T>,
): Promise<T> {
  const [clients, kubeconfig] = await Promise.all([openNodeClients(run), run.store.get("kubeconfig")]);
  const power = new PowerControl(run);
  const api =
    kubeconfig === undefined ? undefined : new KubernetesApi(await localKubeconfig(run, kubeconfig));
  try {
    return await work({ clients, api, power });
  } finally {
    clients.close();
    api?.close();
  }
}

/** @throws CastleError lifecycle/not-raised */
export function withClusterApi<T>(run: CastleRun, work: (api: KubernetesApi) => Promise<T>): Promise<T> {
  return withClusterAccess(run, ({ api }) => work(requireApi(run.castle.name, api)));
}

/** The caller closes them. @throws CastleError lifecycle/not-raised */
export async function openNodeClients(run: CastleRun): Promise<NodeClients> {
  return new NodeClients(run, readCredentials(await requireSecret(run, "talosconfig")));
}

/** @throws CastleError lifecycle/not-raised */
export function requireApi(castle: string, api: KubernetesApi | undefined): KubernetesApi {
  if (api !== undefined) return api;
  throw new CastleError("lifecycle/not-raised", {
    message: `Cluster ${castle} has no kubeconfig in its secret store`,
    hint: MISSING_SECRETS_HINT,
  });
}

/** Milliseconds for a cluster that may be gone. */
const QUERY_TIMEOUT_MS = 8_000;

/** Queries the cluster of an earlier run. Undefined: there was none, or it does not respond in time. */
export async function queryRunningCluster<T>(
  run: Pick<CastleRun, "infrastructure" | "store" | "signal">,
  query: (api: KubernetesApi, signal: AbortSignal) => Promise<T>,
): Promise<T | undefined> {
  const kubeconfig = await run.store.get("kubeconfig");
  if (kubeconfig === undefined) return undefined;
  const signal = abortAfter(run.signal, QUERY_TIMEOUT_MS);
  return withApi(await localKubeconfig(run, kubeconfig), (api) =>
    query(api, signal).catch((error: unknown) => {
      if (!(error instanceof CastleError) || run.signal.aborted) throw error;
      if (!error.code.startsWith("kubernetes/") && error.code !== "command/interrupted") throw error;
      return undefined;
    }),
  );
}

const RETRY_DELAY_MS = 500;

/**
 * Retries work that fails because the API server is new. Such a server is interrupted while members join etcd, and
 * learns about a new resource definition some time after that is reported as Established.
 */
export async function withApiRetry<T>(
  { signal, timeout }: Pick<CastleRun, "signal" | "timeout">,
  work: () => Promise<T>,
): Promise<T> {
  let last = new CastleError("kubernetes/unreachable", {
    message: "The Kubernetes API has not been queried yet",
  });
  const { done } = await poll(
    async () => {
      try {
        return { done: await work() };
      } catch (error) {
        if (!(error instanceof CastleError) || !TRANSIENT_ERRORS.has(error.code)) throw error;
        last = error;
        return undefined;
      }
    },
    { interval: RETRY_DELAY_MS, timeout, signal, onTimeout: () => last },
  );
  return done;
}
