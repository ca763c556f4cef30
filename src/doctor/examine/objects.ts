import { z } from "zod";
import { CastleError } from "../../errors/castle-error.ts";
import type { KubernetesApi } from "../../kubernetes/api.ts";
import { FLUX_NAMESPACE } from "../../platform/flux-controller.ts";
import type { ClusterObjects, ObjectKind } from "../manifests/cluster-objects.ts";
import { mapLimit } from "../../support/map-limit.ts";
import { manifestOf } from "../manifests/manifest.ts";

type Item = Readonly<Record<string, unknown>>;

interface ResourceQuery {
  readonly kind: ObjectKind;
  readonly apiVersion: string;
  /** The plural, with a query. */
  readonly resource: string;
  readonly namespace?: string;
  /** Selects the fields to keep; all by default. */
  readonly keep?: (item: Item) => Item;
}

function query(kind: ObjectKind, apiVersion: string, resource = `${kind.toLowerCase()}s`): ResourceQuery {
  return { kind, apiVersion, resource };
}

const FLUX_SOURCES = "source.toolkit.fluxcd.io/v1";
const NODES = query("Node", "v1");
const STORAGE_CLASSES = query("StorageClass", "storage.k8s.io/v1", "storageclasses");
const KUSTOMIZATIONS = query("Kustomization", "kustomize.toolkit.fluxcd.io/v1");

const APPLICATION_QUERIES: readonly ResourceQuery[] = [
  query("Pod", "v1"),
  query("DaemonSet", "apps/v1"),
  query("Deployment", "apps/v1"),
  query("StatefulSet", "apps/v1"),
  query("Certificate", "cert-manager.io/v1"),
  query("GitRepository", FLUX_SOURCES, "gitrepositories"),
  query("HelmRelease", "helm.toolkit.fluxcd.io/v2"),
];

/** Resources that explain application failures. Only the doctor needs them. */
const CAUSE_QUERIES: readonly ResourceQuery[] = [
  query("Event", "v1", "events?fieldSelector=type%3DWarning"),
  query("PersistentVolumeClaim", "v1"),
  { ...query("Job", "batch/v1"), keep: dropSpec },
  { ...query("CronJob", "batch/v1"), keep: dropSpec },
  query("HelmChart", FLUX_SOURCES),
  query("HelmRepository", FLUX_SOURCES, "helmrepositories"),
  query("OCIRepository", FLUX_SOURCES, "ocirepositories"),
];

const HEALTH_QUERIES: readonly ResourceQuery[] = [
  query("Namespace", "v1"),
  NODES,
  ...APPLICATION_QUERIES,
  KUSTOMIZATIONS,
  query("Service", "v1"),
  { ...query("Secret", "v1", "secrets?fieldSelector=type%3Dkubernetes.io%2Ftls"), keep: dropPrivateKey },
  query("EndpointSlice", "discovery.k8s.io/v1"),
  { ...query("Lease", "coordination.k8s.io/v1"), namespace: "kube-node-lease" },
  query("APIService", "apiregistration.k8s.io/v1"),
  query("MutatingWebhookConfiguration", "admissionregistration.k8s.io/v1"),
  query("ValidatingWebhookConfiguration", "admissionregistration.k8s.io/v1"),
  query("Ingress", "networking.k8s.io/v1", "ingresses"),
  query("IngressRoute", "traefik.io/v1alpha1"),
  query("HTTPRoute", "gateway.networking.k8s.io/v1"),
  query("Gateway", "gateway.networking.k8s.io/v1"),
  query("ReferenceGrant", "gateway.networking.k8s.io/v1beta1"),
  query("CertificateRequest", "cert-manager.io/v1"),
  query("ClusterIssuer", "cert-manager.io/v1"),
  query("Issuer", "cert-manager.io/v1"),
  query("Challenge", "acme.cert-manager.io/v1"),
  query("Order", "acme.cert-manager.io/v1"),
  query("IPAddressPool", "metallb.io/v1beta1"),
  query("L2Advertisement", "metallb.io/v1beta1"),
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
export async function readObjects(
  api: KubernetesApi,
  signal: AbortSignal,
  thorough: boolean,
): Promise<ClusterObjects> {
  const version = await readVersion(api, signal);
  const queries = thorough ? [...HEALTH_QUERIES, ...CAUSE_QUERIES, STORAGE_CLASSES] : HEALTH_QUERIES;
  return { version, ...(await readLists(api, queries, signal)) };
}

export interface NamespaceScope {
  readonly namespace: string;
  /** The name of the Kustomization in flux-system that applies the namespace's objects. */
  readonly kustomization?: string | undefined;
}

/** Like `readObjects`, but for one namespace. */
export function readNamespace(
  api: Pick<KubernetesApi, "call">,
  { namespace, kustomization }: NamespaceScope,
  signal: AbortSignal,
) {
  const resource = `kustomizations?fieldSelector=metadata.name%3D${kustomization}`;
  const queries = [
    NODES,
    STORAGE_CLASSES,
    ...[...APPLICATION_QUERIES, ...CAUSE_QUERIES].map((one) => ({ namespace, ...one })),
    ...(kustomization === undefined ? [] : [{ ...KUSTOMIZATIONS, namespace: FLUX_NAMESPACE, resource }]),
  ];
  return readLists(api, queries, signal);
}

/** A kind that the cluster does not know has no objects. */
async function readLists(
  api: Pick<KubernetesApi, "call">,
  queries: readonly ResourceQuery[],
  signal: AbortSignal,
): Promise<Pick<ClusterObjects, "objects" | "unread">> {
  const unread = new Map<ObjectKind, string>();
  const read = async ({ kind, apiVersion, resource, namespace, keep }: ResourceQuery) => {
    const scope = namespace === undefined ? "" : `namespaces/${namespace}/`;
    const path = `/${apiVersion === "v1" ? "api" : "apis"}/${apiVersion}/${scope}${resource}`;
    const { status, body } = await api.call({ path, signal });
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
  return { objects: (await mapLimit(queries, PARALLEL_CALLS, read)).flat(), unread };
}

async function readVersion(api: KubernetesApi, signal: AbortSignal): Promise<string> {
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
