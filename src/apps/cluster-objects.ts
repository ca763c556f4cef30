import { z } from "zod";
import { fluxListPath } from "../gitops/flux-client.ts";
import type { KubernetesApi } from "../kubernetes/api.ts";
import { conditionShape } from "../kubernetes/conditions.ts";
import { readIfExists } from "../kubernetes/read-resource.ts";

const strings = z.record(z.string(), z.string()).default({});
const count = z.number().default(0);
const text = z.string().optional();

function list<T extends z.ZodType>(item: T) {
  return z
    .array(item)
    .nullish()
    .transform((items) => items ?? []);
}

export const metadataShape = z.object({
  name: z.string(),
  namespace: z.string().default(""),
  labels: strings,
  annotations: strings,
  generation: count,
  deletionTimestamp: text,
});
export type Metadata = z.infer<typeof metadataShape>;

export const fluxShape = z.object({
  metadata: metadataShape,
  spec: z
    .object({ suspend: z.boolean().default(false), prune: z.boolean().optional(), deletionPolicy: text })
    .prefault({}),
  status: z
    .object({
      conditions: list(conditionShape.extend({ lastTransitionTime: text })),
      observedGeneration: z.number().optional(),
      lastAppliedRevision: text,
      lastAttemptedRevision: text,
      /** Newest first. */
      history: list(
        z.object({ lastReconciledStatus: text, chartName: text, chartVersion: text, metadata: strings }),
      ),
    })
    .prefault({}),
});
/** A Kustomization or a HelmRelease. */
export type Deployer = z.infer<typeof fluxShape> & { readonly kind: "Kustomization" | "HelmRelease" };

const workloadShape = z.object({
  metadata: metadataShape,
  spec: z.object({
    replicas: z.number().optional(),
    template: z.object({ spec: z.object({ containers: list(z.object({ image: text })) }) }),
  }),
  status: z
    .object({
      observedGeneration: count,
      replicas: count,
      readyReplicas: count,
      updatedReplicas: count,
      desiredNumberScheduled: count,
      numberReady: count,
    })
    .prefault({}),
});
export type Workload = z.infer<typeof workloadShape> & { readonly kind: string };

const serviceShape = z.object({
  metadata: metadataShape,
  spec: z.object({
    clusterIP: text,
    ports: list(z.object({ name: text, port: z.number(), protocol: text, appProtocol: text })),
  }),
  status: z
    .object({
      loadBalancer: z.object({ ingress: list(z.object({ ip: text, hostname: text })) }).prefault({}),
    })
    .prefault({}),
});
export type Service = z.infer<typeof serviceShape>;

const ingressShape = z.object({
  metadata: metadataShape,
  spec: z.object({
    rules: list(
      z.object({ host: text, http: z.object({ paths: list(z.object({ path: text })) }).optional() }),
    ),
    tls: list(z.object({})),
  }),
});
const httpRouteShape = z.object({ metadata: metadataShape, spec: z.object({ hostnames: list(z.string()) }) });
const ingressRouteShape = z.object({
  metadata: metadataShape,
  spec: z.object({ routes: list(z.object({ match: z.string() })), tls: z.object({}).nullish() }),
});

const certificateShape = z.object({
  metadata: metadataShape,
  status: z.object({ conditions: list(conditionShape), lastFailureTime: text }).prefault({}),
});

export type ClusterObjects = Awaited<ReturnType<typeof readClusterObjects>>;

/** Reads the Flux objects and what they deploy, with one request for each kind. @throws CastleError kubernetes/… */
export async function readClusterObjects(api: Pick<KubernetesApi, "call">, signal: AbortSignal | undefined) {
  const read = <T>(path: string, item: z.ZodType<T>) => listItems(api, path, item, signal);
  const readKind = async <T, const K>(kind: K, path: string, item: z.ZodType<T>) =>
    (await read(path, item)).map((object) => Object.assign({ kind }, object));
  const [
    kustomizations,
    releases,
    services,
    ingresses,
    httpRoutes,
    ingressRoutes,
    certificates,
    ...workloads
  ] = await Promise.all([
    readKind("Kustomization", fluxListPath("Kustomization"), fluxShape),
    readKind("HelmRelease", fluxListPath("HelmRelease"), fluxShape),
    read("/api/v1/services", serviceShape),
    read("/apis/networking.k8s.io/v1/ingresses", ingressShape),
    read("/apis/gateway.networking.k8s.io/v1/httproutes", httpRouteShape),
    read("/apis/traefik.io/v1alpha1/ingressroutes", ingressRouteShape),
    read("/apis/cert-manager.io/v1/certificates", certificateShape),
    ...["Deployment", "StatefulSet", "DaemonSet"].map((kind) =>
      readKind(kind, `/apis/apps/v1/${kind.toLowerCase()}s`, workloadShape),
    ),
  ]);
  return {
    kustomizations,
    releases,
    services,
    ingresses,
    httpRoutes,
    ingressRoutes,
    certificates,
    workloads: workloads.flat(),
  };
}

/** A kind that the cluster does not have has no items. */
export async function listItems<T>(
  api: Pick<KubernetesApi, "call">,
  path: string,
  item: z.ZodType<T>,
  signal: AbortSignal | undefined,
): Promise<T[]> {
  return (await readIfExists(api, { path, shape: z.object({ items: list(item) }), signal }))?.items ?? [];
}

/** Flux labels every object with the Kustomization or HelmRelease that applied it. */
export function isDeployedBy(
  { labels }: Metadata,
  {
    kind,
    metadata,
  }: { readonly kind: Deployer["kind"]; readonly metadata: Pick<Metadata, "name" | "namespace"> },
): boolean {
  const prefix = `${kind === "HelmRelease" ? "helm" : "kustomize"}.toolkit.fluxcd.io`;
  return labels[`${prefix}/name`] === metadata.name && labels[`${prefix}/namespace`] === metadata.namespace;
}
