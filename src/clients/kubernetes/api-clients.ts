import { z } from "zod";
import { ConfigMaps } from "./model/core.ts";
import { CLUSTER_WIDE, defineKind, mergePatch, objectPath } from "./model/kind.ts";
import { flag, listOf, text } from "./model/meta.ts";
import { findOwner, UNFINISHED } from "./model/pod.ts";
import { type Api, list } from "./model/read.ts";
import { WORKLOAD_KINDS } from "./model/workload.ts";
import { changeIfExists } from "./read-resource.ts";

/** The ConfigMap from which the pods of a namespace get the API server's CA. */
export const ROOT_CA = "kube-root-ca.crt";

const sourceShape = z.object({ configMap: z.object({ name: text }).optional() });
const volumeShape = z.object({ projected: z.object({ sources: listOf(sourceShape) }).optional() });
const PodMounts = defineKind("v1", "Pod", {
  spec: z.object({ serviceAccountName: text, hostNetwork: flag, volumes: listOf(volumeShape) }),
});

const RBAC = "rbac.authorization.k8s.io/v1";
const bindingFields = { subjects: listOf(z.object({ kind: text, name: text, namespace: text })) };
const RoleBindings = defineKind(RBAC, "RoleBinding", bindingFields);
const ClusterRoleBindings = defineKind(RBAC, "ClusterRoleBinding", bindingFields, CLUSTER_WIDE);

/** A workload, or a pod that no workload replaces. */
export interface ApiClient {
  readonly kind: string;
  readonly namespace: string;
  readonly name: string;
  readonly hostNetwork: boolean;
}

/**
 * Finds what talks to the Kubernetes API from inside the cluster: pods that mount its CA, and whose ServiceAccount has
 * been given a role. Jobs are left out, because they start new pods by themselves.
 */
export async function listApiClients(api: Api, signal: AbortSignal): Promise<readonly ApiClient[]> {
  const [pods, ...bindings] = await Promise.all([
    list(api, PodMounts, { fieldSelector: UNFINISHED, signal }),
    list(api, RoleBindings, { signal }),
    list(api, ClusterRoleBindings, { signal }),
  ]);
  const bound = new Set(
    bindings
      .flat()
      .flatMap(({ metadata, subjects }) =>
        subjects.map(({ kind, name, namespace }) =>
          kind === "ServiceAccount"
            ? `system:serviceaccount:${namespace || metadata.namespace}:${name}`
            : name,
        ),
      ),
  );
  const clients = pods.flatMap((pod) => {
    const { namespace } = pod.metadata;
    const { serviceAccountName, hostNetwork, volumes } = pod.spec;
    const subjects = [
      `system:serviceaccount:${namespace}:${serviceAccountName}`,
      `system:serviceaccounts:${namespace}`,
    ];
    const hasCa = volumes.some(({ projected }) =>
      projected?.sources.some(({ configMap }) => configMap?.name === ROOT_CA),
    );
    const owner = findOwner(pod);
    if (!hasCa || !subjects.some((subject) => bound.has(subject)) || owner?.kind === "Job") return [];
    const isWorkload = owner !== undefined && WORKLOAD_KINDS.some(({ kind }) => kind === owner.kind);
    return [{ ...(isWorkload ? owner : { kind: "Pod", name: pod.metadata.name }), namespace, hostNetwork }];
  });
  return [...new Map(clients.map((client) => [formatClient(client), client])).values()];
}

export function formatClient({ kind, namespace, name }: ApiClient): string {
  return `${kind} ${namespace}/${name}`;
}

/**
 * Sets the CAs with which aggregated API servers, the scheduler and the controller manager verify client certificates.
 * The API server adds its own to that list, and removes one only when it has expired.
 */
export function setClientAuthority(api: Api, certificates: string, signal: AbortSignal): Promise<void> {
  const key = { namespace: "kube-system", name: "extension-apiserver-authentication" };
  const path = objectPath(ConfigMaps, key);
  return changeIfExists(api, mergePatch(path, { data: { "client-ca-file": certificates } }, signal));
}
