import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { Nodes } from "../../clients/kubernetes/model/core.ts";
import { Pods } from "../../clients/kubernetes/model/pod.ts";
import { list } from "../../clients/kubernetes/model/read.ts";
import { versionOfImage } from "../../clients/talos/component-images.ts";
import { getVersion } from "../../clients/talos/machine.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { type ClusterAccess, requireApi } from "../../cluster/infrastructure/cluster-access.ts";
import { findVipHolder, interruptionOrder } from "../../cluster/infrastructure/vip-holder.ts";
import { CONTROL_PLANE_COMPONENTS, type RunningNode } from "./components.ts";

/**
 * The versions that every node of the cluster runs, in the order in which nodes are interrupted: control planes first,
 * and the holder of the VIP last among them.
 * @throws CastleError lifecycle/not-raised, talos/…, kubernetes/…
 */
export async function readRunningNodes(
  run: Pick<CastleRun, "castle" | "signal">,
  { clients, api }: Pick<ClusterAccess, "clients" | "api">,
): Promise<readonly RunningNode[]> {
  const { castle, signal } = run;
  const [talos, kubernetes, holder] = await Promise.all([
    Promise.all(
      castle.nodes.map(async (node) => (await getVersion(await clients.trusted(node), { signal })).talos),
    ),
    readKubernetes(requireApi(castle.name, api), signal),
    findVipHolder(run, clients),
  ]);
  const nodes = castle.nodes.map(({ name, role }, index) => ({
    name,
    role,
    talos: talos[index] ?? "",
    components: kubernetes.get(name) ?? {},
  }));
  return interruptionOrder(nodes, holder?.name);
}

async function readKubernetes(
  api: KubernetesApi,
  signal: AbortSignal,
): Promise<ReadonlyMap<string, RunningNode["components"]>> {
  const labelSelector = `k8s-app in (${CONTROL_PLANE_COMPONENTS.join(",")})`;
  const [nodes, pods] = await Promise.all([
    list(api, Nodes, { signal }),
    list(api, Pods, { namespace: "kube-system", labelSelector, signal }),
  ]);
  const listVersions = (node: string) =>
    pods
      .flatMap(({ spec }) => (spec.nodeName === node ? spec.containers : []))
      .flatMap(({ name, image }) => {
        const component = CONTROL_PLANE_COMPONENTS.find((known) => known === name);
        const version = versionOfImage(image);
        return component === undefined || version === undefined ? [] : [[component, version] as const];
      });
  return new Map(
    nodes.map(({ metadata: { name }, status }) => [
      name,
      { ...Object.fromEntries(listVersions(name)), kubelet: status.nodeInfo.kubeletVersion },
    ]),
  );
}
