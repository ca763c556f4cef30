import type { Castle, CastleNode, MachinePatch } from "../../spec/castle.ts";
import { getAt, setAt } from "../../spec/config-tree.ts";
import { canTalosSetLabel } from "../../spec/node-labels.ts";
import { listEffectivePatches, readWorkloads } from "../../spec/patch-facts.ts";
import { monitoringAccess, monitoringArgs } from "./monitoring.ts";
import { vipWarden } from "./vip-warden.ts";

/** For an adopted node: only those of castle's settings that follow from keys of castle.yaml, as a patch of the v1alpha1 document. */
export function buildStatedSettings(castle: Castle, node: CastleNode): MachinePatch {
  const isPlane = node.role === "controlplane";
  const { etcd, components } = monitoringArgs(castle, node);
  const patches = listEffectivePatches(castle, node);
  const isOpenedByPatch = patches.some((patch) => readWorkloads(patch) === true);
  const hasNameServers = patches.some(
    ({ content }) =>
      (getAt(content, "machine.network.nameservers") ?? getAt(content, "nameservers")) !== undefined,
  );
  const labels = Object.entries(node.labels).filter(([key]) => canTalosSetLabel(node, key));
  const settings = {
    // In place of those that DHCP gave.
    "machine.network.nameservers":
      node.adopted?.isSuccessor && node.adopted.dhcp === false && !hasNameServers ? castle.network.dns : [],
    "machine.nodeLabels": Object.fromEntries(labels),
    "machine.kubelet.extraConfig.registerWithTaints": node.taints,
    "machine.features": monitoringAccess(castle, node)["features"],
    "machine.pods": isPlane ? vipWarden(castle) : [],
    "cluster.etcd.extraArgs": etcd,
    "cluster.controllerManager.extraArgs": components,
    "cluster.scheduler.extraArgs": components,
    "cluster.allowSchedulingOnControlPlanes": isPlane && node.workloads && !isOpenedByPatch,
  };
  return Object.entries(settings)
    .filter(([, value]) => value === true || Object.keys(value ?? {}).length > 0)
    .reduce((tree, [path, value]) => setAt(tree, path, value), {});
}
