import { groupBy } from "es-toolkit";
import { criticalFinding, type Finding } from "../../manifests/read/finding.ts";
import { ignoreFailure, isFailure } from "../../support/errors/failure.ts";
import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { groupPath, objectPath } from "../../clients/kubernetes/model/kind.ts";
import { Pods } from "../../clients/kubernetes/model/pod.ts";
import { listMetadata } from "../../clients/kubernetes/model/read.ts";
import { unexpectedResponseError } from "../../clients/kubernetes/read-resource.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { controlPlanes } from "../../spec/control-planes.ts";
import { minorOf } from "../../spec/versions.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { withDirectApi } from "../../cluster/infrastructure/direct-api.ts";

/** A version of a kind that was requested, and that a newer Kubernetes no longer serves. */
export interface RemovedApi {
  /** For example batch/v1beta1. */
  readonly apiVersion: string;
  /** Plural, as in the path: cronjobs. */
  readonly resource: string;
  /** The first minor version without it. */
  readonly minor: number;
}

/** The usage that one API server has recorded. */
interface RequestedApi extends RemovedApi {
  readonly node: CastleNode;
  /** For display: "helm (blog/web)", "kubectl/v1.34.4". */
  readonly users: readonly string[];
}

/**
 * The API versions that are still in use and are removed in or before this minor version. Every API server counts only
 * the requests that it has served itself, so each is queried at its own address.
 */
export async function findRemovedApis(
  run: Pick<CastleRun, "castle" | "infrastructure" | "store" | "signal">,
  minor: number,
): Promise<readonly Finding[]> {
  const answers = await Promise.all(
    controlPlanes(run.castle).map(async (node) => {
      try {
        return { requested: await queryApiServer(run, node, minor) };
      } catch (error) {
        if (!isFailure(error)) throw error;
        const message = `its API server does not report which removed APIs are in use: ${error.message}`;
        return { unreachable: criticalFinding(node.name, message, "castle status") };
      }
    }),
  );
  const requested = answers.flatMap((answer) => answer.requested ?? []);
  const kinds = groupBy(requested, ({ resource, apiVersion }) => `${resource} of ${apiVersion}`);
  return [
    ...answers.flatMap(({ unreachable }) => unreachable ?? []),
    ...Object.entries(kinds).map(([object, same]) => removedApiFinding(object, same)),
  ];
}

async function queryApiServer(
  run: Pick<CastleRun, "castle" | "infrastructure" | "store" | "signal">,
  node: CastleNode,
  minor: number,
): Promise<readonly RequestedApi[]> {
  const { signal } = run;
  return withDirectApi(run, [node], async (api) => {
    const path = "/metrics";
    const { status, body } = await api.call({ path, signal });
    if (status !== 200 || typeof body !== "string") throw unexpectedResponseError(path, { status, body });
    const removed = parseRequestedApis(body, minor);
    if (removed.length === 0) return [];
    const log = await readServerLog(api, node, signal);
    return await Promise.all(
      removed.map(async (one) => ({
        ...one,
        node,
        // Through the server that counts this version already: listing its objects is a request for it too.
        users: [...(await listWriters(api, one, signal)), ...findUserAgents(log, one)],
      })),
    );
  });
}

/**
 * The API servers count requests for deprecated versions since they started, and know when each is removed:
 * apiserver_requested_deprecated_apis{group="batch",removed_release="1.25",resource="cronjobs",subresource="",version="v1beta1"} 1
 * @param to the newest minor version that counts
 */
export function parseRequestedApis(metrics: string, to: number): readonly RemovedApi[] {
  return [...metrics.matchAll(/^apiserver_requested_deprecated_apis\{([^}]*)\} [1-9]/gm)].flatMap(
    ([, text = ""]) => {
      const labels = new Map([...text.matchAll(/(\w+)="([^"]*)"/g)].map(([, key, value]) => [key, value]));
      const removed = minorOf(`v${labels.get("removed_release") ?? ""}.0`);
      if (removed === 0 || removed > to) return [];
      const group = labels.get("group") ?? "";
      const version = labels.get("version") ?? "";
      return {
        apiVersion: group === "" ? version : `${group}/${version}`,
        resource: labels.get("resource") ?? "",
        minor: removed,
      };
    },
  );
}

/** The clients that wrote objects in this version, according to managedFields. Read-only clients do not appear there. */
async function listWriters(
  api: KubernetesApi,
  { apiVersion, resource }: RemovedApi,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const kind = { apiVersion, plural: resource, namespaced: false };
  const objects = (await listMetadata(api, kind, { signal }).catch(ignoreFailure)) ?? [];
  return objects.flatMap(({ metadata: { name, namespace, managedFields } }) =>
    managedFields
      .filter((entry) => entry.apiVersion === apiVersion)
      .map(({ manager }) => `${manager} (${namespace === "" ? name : `${namespace}/${name}`})`),
  );
}

const LOG_LINES = 20_000;
/** Milliseconds for a log of that length. */
const LOG_TIMEOUT_MS = 20_000;

/** Empty if it cannot be read: it only adds names. */
async function readServerLog(api: KubernetesApi, { name }: CastleNode, signal: AbortSignal): Promise<string> {
  const path = `${objectPath(Pods, { namespace: "kube-system", name: `kube-apiserver-${name}` })}/log?tailLines=${LOG_LINES}`;
  const answer = await api.call({ path, signal, timeout: LOG_TIMEOUT_MS }).catch(ignoreFailure);
  return answer?.status === 200 && typeof answer.body === "string" ? answer.body : "";
}

/**
 * The clients that an API server names in its log: it traces every request that takes longer than half a second, and
 * logs all of them with --v=3. So clients that only read are found as well, if their lists are long.
 */
export function findUserAgents(
  log: string,
  { apiVersion, resource }: Pick<RemovedApi, "apiVersion" | "resource">,
): readonly string[] {
  const requests = [
    ...log.matchAll(/\burl:([^\s,]+),user-agent:(.*?),verb:/g),
    ...log.matchAll(/\bURI="([^"?]+)[^"]*" latency="[^"]*" userAgent="([^"]*)"/g),
  ];
  const agents = requests.flatMap(([, path = "", agent = ""]) => {
    const isSame = path.startsWith(`${groupPath(apiVersion)}/`) && path.split("/").includes(resource);
    // The rest of it names the client's platform.
    const [name = ""] = agent.split(" ");
    return isSame && name !== "" ? [name] : [];
  });
  return [...new Set(agents)];
}

const MAX_SHOWN_USERS = 5;

/** @param requested the same version, as the API servers count it */
function removedApiFinding(object: string, requested: readonly RequestedApi[]): Finding {
  const users = [...new Set(requested.flatMap((one) => one.users))].slice(0, MAX_SHOWN_USERS);
  const servers = requested.map(({ node }) => node);
  const who = users.length === 0 ? "a client that wrote no object" : users.join(", ");
  const message = `Kubernetes 1.${requested[0]?.minor} no longer serves it, but it is still requested by ${who}`;
  const fix = `update that client or its manifests to a newer apiVersion, then restart the API server of ${servers.map(({ name }) => name).join(", ")}, which remembers old requests: castle talosctl -- -n ${servers.map(({ address }) => address).join(",")} containers -k, then restart -k with the container's id`;
  return criticalFinding(object, message, fix);
}
