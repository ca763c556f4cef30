import { FLUX_NAMESPACE } from "./flux-controller.ts";
import { labels } from "./labels.ts";
import type { Manifest } from "./manifest.ts";
import { renderBinding } from "./objects.ts";
import type { SourceObjects } from "./sources.ts";
import { relabel } from "./upstream.ts";

/** A controller's service account, with the roles of upstream's manifests. */
export function renderAccess(sources: SourceObjects, component: string, controller: string): Manifest[] {
  const namespace = FLUX_NAMESPACE;
  const election = sources.one(controller, "Role", "leader-election-role");
  return [
    { apiVersion: "v1", kind: "ServiceAccount", metadata: { name: controller, namespace } },
    ...grantRole(sources.one(controller, "ClusterRole", "manager-role"), controller),
    ...grantRole(election, controller, { name: `${controller}-leader-election`, namespace }),
  ].map((object) => relabel(object, component, controller));
}

/** A copy of the role for this controller, and its binding. */
export function grantRole(
  role: Manifest,
  controller: string,
  metadata: Manifest["metadata"] = { name: `flux-${controller}` },
): Manifest[] {
  const account = { name: controller, namespace: FLUX_NAMESPACE };
  return [{ ...role, metadata }, renderBinding(metadata, { kind: role.kind, name: metadata.name }, account)];
}

/** For controllers that apply roles: Kubernetes lets no account grant rights that it lacks. */
export function bindClusterAdmin(name: string, component: string, controller: string): Manifest {
  const metadata = { name, labels: labels(component, controller) };
  const account = { name: controller, namespace: FLUX_NAMESPACE };
  return renderBinding(metadata, { kind: "ClusterRole", name: "cluster-admin" }, account);
}
