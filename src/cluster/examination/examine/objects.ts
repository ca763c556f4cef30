import pMap from "p-map";
import { z } from "zod";
import { CastleError } from "../../../support/errors/castle-error.ts";
import {
  GitRepositories,
  HelmCharts,
  HelmReleases,
  HelmRepositories,
  Kustomizations,
  OCIRepositories,
} from "../../../clients/flux/model.ts";
import {
  CertificateRequests,
  Certificates,
  Challenges,
  ClusterIssuers,
  Issuers,
  Orders,
} from "../../../clients/kubernetes/model/cert-manager.ts";
import { Events, Leases, Namespaces, Nodes, Secrets } from "../../../clients/kubernetes/model/core.ts";
import {
  CLUSTER_WIDE,
  defineKind,
  listPath,
  type ResourceKind,
  type Selection,
} from "../../../clients/kubernetes/model/kind.ts";
import {
  EndpointSlices,
  HTTPRoutes,
  Ingresses,
  IngressRoutes,
  Services,
} from "../../../clients/kubernetes/model/network.ts";
import { Pods } from "../../../clients/kubernetes/model/pod.ts";
import type { Api } from "../../../clients/kubernetes/model/read.ts";
import { PersistentVolumeClaims, StorageClasses } from "../../../clients/kubernetes/model/storage.ts";
import {
  CronJobs,
  DaemonSets,
  Deployments,
  Jobs,
  StatefulSets,
} from "../../../clients/kubernetes/model/workload.ts";
import { FLUX_NAMESPACE } from "../../../manifests/platform/flux-controller.ts";
import type { ClusterObjects, ObjectKind } from "../../../manifests/read/objects/cluster-objects.ts";
import { manifestOf } from "../../../manifests/read/objects/manifest.ts";

type Item = Readonly<Record<string, unknown>>;

interface ResourceQuery extends ResourceKind, Selection {
  readonly kind: ObjectKind;
  /** Selects the fields to keep; all by default. */
  readonly keep?: (item: Item) => Item;
}

const APPLICATION_QUERIES: readonly ResourceQuery[] = [
  Pods,
  DaemonSets,
  Deployments,
  StatefulSets,
  Certificates,
  GitRepositories,
  HelmReleases,
];

/** Resources that explain application failures. Only the doctor needs them. */
const CAUSE_QUERIES: readonly ResourceQuery[] = [
  { ...Events, fieldSelector: "type=Warning" },
  PersistentVolumeClaims,
  { ...Jobs, keep: dropSpec },
  { ...CronJobs, keep: dropSpec },
  HelmCharts,
  HelmRepositories,
  OCIRepositories,
];

const HEALTH_QUERIES: readonly ResourceQuery[] = [
  Namespaces,
  Nodes,
  ...APPLICATION_QUERIES,
  Kustomizations,
  Services,
  { ...Secrets, fieldSelector: "type=kubernetes.io/tls", keep: dropPrivateKey },
  EndpointSlices,
  { ...Leases, namespace: "kube-node-lease" },
  defineKind("apiregistration.k8s.io/v1", "APIService", {}, CLUSTER_WIDE),
  defineKind("admissionregistration.k8s.io/v1", "MutatingWebhookConfiguration", {}, CLUSTER_WIDE),
  defineKind("admissionregistration.k8s.io/v1", "ValidatingWebhookConfiguration", {}, CLUSTER_WIDE),
  Ingresses,
  IngressRoutes,
  HTTPRoutes,
  defineKind("gateway.networking.k8s.io/v1", "Gateway", {}),
  defineKind("gateway.networking.k8s.io/v1beta1", "ReferenceGrant", {}),
  CertificateRequests,
  ClusterIssuers,
  Issuers,
  Challenges,
  Orders,
  defineKind("metallb.io/v1beta1", "IPAddressPool", {}),
  defineKind("metallb.io/v1beta1", "L2Advertisement", {}),
];

/** Each concurrent call opens a connection, which is expensive for a control plane that has just started. */
const PARALLEL_CALLS = 4;

const listShape = z.object({ items: z.array(z.record(z.string(), z.unknown())) });
const versionShape = z.object({ gitVersion: z.string() });
const refusalShape = z.object({ message: z.string() });

/**
 * Reads the objects that the rules inspect. Kinds that the API denies are marked as unread.
 * @param thorough also reads what only a diagnosis needs
 * @throws CastleError kubernetes/unreachable, kubernetes/refused, command/interrupted
 */
export async function readObjects(api: Api, signal: AbortSignal, thorough: boolean): Promise<ClusterObjects> {
  const version = await readVersion(api, signal);
  const queries = thorough ? [...HEALTH_QUERIES, ...CAUSE_QUERIES, StorageClasses] : HEALTH_QUERIES;
  return { version, ...(await readLists(api, queries, signal)) };
}

export interface NamespaceScope {
  readonly namespace: string;
  /** The name of the Kustomization in flux-system that applies the namespace's objects. */
  readonly kustomization?: string | undefined;
}

/** Like `readObjects`, but for one namespace. */
export function readNamespace(
  api: Api,
  { namespace, kustomization }: NamespaceScope,
  signal: AbortSignal,
): Promise<Pick<ClusterObjects, "objects" | "unread">> {
  const fieldSelector = `metadata.name=${kustomization}`;
  const queries = [
    Nodes,
    StorageClasses,
    ...[...APPLICATION_QUERIES, ...CAUSE_QUERIES].map((one) => ({ namespace, ...one })),
    ...(kustomization === undefined ? [] : [{ ...Kustomizations, namespace: FLUX_NAMESPACE, fieldSelector }]),
  ];
  return readLists(api, queries, signal);
}

/** A kind that the cluster does not know has no objects. */
async function readLists(
  api: Api,
  queries: readonly ResourceQuery[],
  signal: AbortSignal,
): Promise<Pick<ClusterObjects, "objects" | "unread">> {
  const unread = new Map<ObjectKind, string>();
  const read = async (query: ResourceQuery) => {
    const { kind, apiVersion, keep } = query;
    const { status, body } = await api.call({ path: listPath(query, query), signal });
    if (status === 404) return [];
    const list = status === 200 ? listShape.safeParse(body).data : undefined;
    if (list === undefined) {
      unread.set(kind, refusalShape.safeParse(body).data?.message ?? `the API returned ${status}`);
      return [];
    }
    // Objects in a list carry neither kind nor version.
    return list.items.flatMap(
      (item) => manifestOf({ ...(keep?.(item) ?? item), apiVersion, kind }, "cluster") ?? [],
    );
  };
  return { objects: (await pMap(queries, read, { concurrency: PARALLEL_CALLS })).flat(), unread };
}

async function readVersion(api: Api, signal: AbortSignal): Promise<string> {
  const { status, body } = await api.call({ path: "/version", signal });
  const version = versionShape.safeParse(body).data;
  if (version !== undefined) return version.gitVersion;
  throw new CastleError("kubernetes/unreachable", {
    message: `The Kubernetes API does not report its version: ${status}`,
    hint: "castle status shows which machines are on",
  });
}

/** Jobs are read only as pod owners. A finished Job's template must not cause findings. */
function dropSpec({ metadata, status }: Item): Item {
  return { metadata, status };
}

/** Private keys are not needed, so they are not kept. */
function dropPrivateKey(item: Item): Item {
  const data = z.object({ "tls.crt": z.string() }).safeParse(item["data"]).data;
  return { metadata: item["metadata"], type: item["type"], data: data ?? {} };
}
