import type { Castle } from "./castle.ts";
import { getAt, isMapping } from "./config-tree.ts";
import { talosInstallsManifests, usesCloudProvider } from "./patch-facts.ts";
import type { SpecWarning } from "./warnings.ts";

const ADD_YOURS = "add its chart or manifests to bootstrap";

/** Warns about prerequisites of Flux that nothing in castle.yaml installs. */
export function findBootstrapWarnings(castle: Castle): readonly SpecWarning[] {
  // These may come from URLs or Jobs, so their content is unknown.
  if (talosInstallsManifests(castle)) return [];
  const { cni, kubeProxy, coreDns, cilium, bootstrap } = castle.network;
  const names = [bootstrap ?? [], castle.bootstrap ?? []]
    .flat()
    .flatMap(({ manifests, chart }) => [
      ...manifests.map(({ metadata }) => metadata.name),
      chart?.name ?? "",
    ]);
  const brings = (name: RegExp) => names.some((one) => name.test(one));
  return [
    cni === "flannel" &&
      !kubeProxy && {
        id: "no-service-proxy",
        message: "a patch turns kube-proxy off, and flannel does not replace it: no Service will work",
        hint: "set network.cni to cilium or none, or remove that setting",
      },
    !coreDns &&
      castle.gitops !== undefined &&
      !brings(/^(?:coredns|kube-dns)/) && {
        id: "no-cluster-dns",
        message: "a patch turns CoreDNS off, but Flux needs a name server before it can install yours",
        hint: `remove that setting, or ${ADD_YOURS}`,
      },
    usesCloudProvider(castle) &&
      !brings(/cloud-controller|ccm/) && {
        id: "no-cloud-controller",
        message:
          "with an external cloud provider, new nodes accept no ordinary pods until a cloud controller manager runs",
        hint: `remove that setting, because castle sets the topology labels; or ${ADD_YOURS}`,
      },
    hasServiceMonitor((cilium ?? bootstrap?.chart)?.values) &&
      !brings(/^servicemonitors\./) && {
        id: "no-service-monitor-kind",
        message:
          "the pod network's values enable a ServiceMonitor, which Helm cannot create in a new cluster",
        hint: "add its CustomResourceDefinition to network.bootstrap.manifests",
      },
  ].filter((warning) => warning !== false);
}

function hasServiceMonitor(values: unknown): boolean {
  if (!isMapping(values) || values["enabled"] === false) return false;
  return getAt(values, "serviceMonitor.enabled") === true || Object.values(values).some(hasServiceMonitor);
}
