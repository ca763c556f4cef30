import { z } from "zod";
import { ROLE_LABEL } from "../../formats/kubernetes-keys.ts";
import { KubernetesApi } from "./api.ts";
import { applyObjects } from "./apply.ts";
import { unexpectedResponseError } from "./read-resource.ts";

export type KubernetesRole = "reader" | "admin";

const RBAC = "rbac.authorization.k8s.io";
const READ = ["get", "list", "watch"];

/** What the built-in role `view` leaves out, because it is meant for one namespace. */
const CLUSTER_VIEW = {
  apiVersion: `${RBAC}/v1`,
  kind: "ClusterRole",
  metadata: { name: "castle:cluster-view" },
  rules: [
    { apiGroups: [""], resources: ["nodes", "persistentvolumes"], verbs: READ },
    { apiGroups: ["storage.k8s.io"], resources: ["storageclasses"], verbs: READ },
    { apiGroups: ["apiextensions.k8s.io"], resources: ["customresourcedefinitions"], verbs: READ },
  ],
};

const CLUSTER_ROLES = { reader: ["view", CLUSTER_VIEW.metadata.name], admin: ["cluster-admin"] };

/** Unlike system:masters, such a group loses its rights when its bindings are deleted. */
export function nameGroup(role: KubernetesRole): string {
  return `castle:${role}`;
}

export async function bindRole(api: KubernetesApi, role: KubernetesRole, signal: AbortSignal): Promise<void> {
  const group = nameGroup(role);
  const bindings = CLUSTER_ROLES[role].map((name) => ({
    apiVersion: `${RBAC}/v1`,
    kind: "ClusterRoleBinding",
    metadata: { name: `${group}:${name.replace("castle:", "")}`, labels: { [ROLE_LABEL]: role } },
    roleRef: { apiGroup: RBAC, kind: "ClusterRole", name },
    subjects: [{ apiGroup: RBAC, kind: "Group", name: group }],
  }));
  await applyObjects(api, [...(role === "reader" ? [CLUSTER_VIEW] : []), ...bindings], {
    force: true,
    signal,
  });
}

const reviewShape = z.object({ status: z.object({ allowed: z.boolean() }) });

/** Asks the API server whether the client may do something in all namespaces, as `kubectl auth can-i` does. */
export async function isAllowed(
  api: KubernetesApi,
  resourceAttributes: { readonly verb: string; readonly resource: string },
  signal: AbortSignal,
): Promise<boolean> {
  const path = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews";
  const body = {
    apiVersion: "authorization.k8s.io/v1",
    kind: "SelfSubjectAccessReview",
    spec: { resourceAttributes },
  };
  const response = await api.call({ method: "POST", path, body, signal });
  if (response.status >= 300) throw unexpectedResponseError(path, response);
  return reviewShape.parse(response.body).status.allowed;
}
