import type { Duplex } from "node:stream";
import { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { openPodPort } from "../../../clients/kubernetes/pod-port.ts";
import { abortAfter } from "../../../support/abort-after.ts";
import { listReadyDnsPods } from "../cluster-dns.ts";
import type { NameServerAnswer } from "../examination.ts";
import type { ClusterObjects } from "../../../manifests/read/objects/cluster-objects.ts";
import { queryName } from "./name-query.ts";

/** A name that exists in every cluster, relative to the cluster domain. */
const API_NAME = "kubernetes.default.svc";
const DNS_PORT = 53;
/** A server counts as unresponsive only if it had at least this long to respond. */
const MIN_ANSWER_MS = 2_000;

/** Queries each cluster DNS pod for the API server's name, from inside the pod's network. */
export async function queryNameServers(
  api: KubernetesApi,
  cluster: Promise<ClusterObjects | { readonly unreachable: string }>,
  { signal, timeout }: { readonly signal: AbortSignal; readonly timeout: number },
  domain = "cluster.local",
): Promise<readonly NameServerAnswer[]> {
  const deadline = abortAfter(signal, timeout);
  const objects = await cluster;
  if (objects.unreachable !== undefined) return [];
  return await Promise.all(
    listReadyDnsPods(objects.objects).map(({ pod }) =>
      queryNameServer(api, pod, domain, { signal, deadline }),
    ),
  );
}

async function queryNameServer(
  api: KubernetesApi,
  id: string,
  domain: string,
  { signal, deadline }: { readonly signal: AbortSignal; readonly deadline: AbortSignal },
): Promise<NameServerAnswer> {
  const unanswered = {
    host: API_NAME,
    server: `Pod ${id}`,
    addresses: [],
    failed: undefined,
    unreached: undefined,
  };
  const [namespace = "", pod = ""] = id.split("/");
  let connection: Duplex;
  try {
    connection = await openPodPort(api, { namespace, pod, port: DNS_PORT }, deadline);
  } catch (error) {
    return { ...unanswered, unreached: failureText(error, signal) };
  }
  const opened = performance.now();
  const late = () => connection.destroy(new Error("timed out"));
  deadline.addEventListener("abort", late, { once: true });
  try {
    return { ...unanswered, addresses: await queryName(connection, `${API_NAME}.${domain}`) };
  } catch (error) {
    const words = failureText(error, signal);
    const isFair = !deadline.aborted || performance.now() - opened >= MIN_ANSWER_MS;
    return isFair ? { ...unanswered, failed: words } : { ...unanswered, unreached: words };
  } finally {
    deadline.removeEventListener("abort", late);
  }
}

/** Returns the error message, but rethrows interruptions. */
function failureText(error: unknown, signal: AbortSignal): string {
  if (signal.aborted) throw error;
  return error instanceof Error ? error.message : String(error);
}
