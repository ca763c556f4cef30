import { CONTROL_PLANE_COMPONENTS, staticPodName } from "../control-plane-pods.ts";
import { reachableControlPlanes } from "../examination.ts";
import { critical, suggest } from "../advice.ts";
import { needsControlPlanes, onCluster, type Rule } from "../rule.ts";

export const staticPods: Rule = {
  id: "static-pods",
  title: "The API server, controller manager and scheduler are ready on every control plane",
  unknown: needsControlPlanes,
  diagnose: onCluster((examination) =>
    reachableControlPlanes(examination).flatMap(({ node, staticPods: pods }) =>
      CONTROL_PLANE_COMPONENTS.flatMap((component) => {
        const pod = pods.find(({ id }) => id.includes(component));
        const hangs = component === "kube-apiserver" && examination.hangingApiServers.includes(node.name);
        const message = describeFailure(pod, hangs);
        if (message === undefined) return [];
        const fix = suggest(`castle talosctl -- -n ${node.address} containers -k`);
        return critical(staticPodName(node, component), message, fix);
      }),
    ),
  ),
};

function describeFailure(pod: { readonly ready: boolean } | undefined, hangs: boolean): string | undefined {
  if (pod === undefined) return "its static pod does not exist";
  if (!pod.ready) return "its static pod is not ready";
  return hangs ? "it accepts connections but does not respond" : undefined;
}
