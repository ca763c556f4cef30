import { controlPlanes } from "../../../spec/control-planes.ts";
import type { Check } from "../check.ts";
import { reachableNodes } from "../examination.ts";
import type { Finding } from "../../../manifests/read/finding.ts";

export const versions: Check = {
  id: "versions",
  title: "Talos, etcd and Kubernetes run the configured versions",
  requires: "nodes",
  judge: (examination) => {
    const { castle, cluster } = examination;
    const talos = reachableNodes(examination).flatMap(({ node, talos: running }) =>
      running === castle.talos.version
        ? []
        : [
            versionFinding(
              node.name,
              `it runs Talos ${running}, but castle.yaml specifies ${castle.talos.version}`,
            ),
          ],
    );
    const etcd = new Set(reachableNodes(examination).flatMap(({ etcd: own }) => own?.status.version ?? []));
    const mixed =
      etcd.size > 1
        ? [
            {
              severity: "warning",
              object: controlPlanes(castle)[0]?.name ?? "etcd",
              message: `etcd members run versions ${[...etcd].sort().join(" and ")}`,
            } as const,
          ]
        : [];
    if (cluster.unreachable !== undefined) return [...talos, ...mixed];
    const kubelets = cluster.nodes.flatMap(({ name, kubelet }) =>
      kubelet === castle.kubernetes.version
        ? []
        : [
            versionFinding(
              name,
              `its kubelet is ${kubelet}, but castle.yaml specifies ${castle.kubernetes.version}`,
            ),
          ],
    );
    const server =
      cluster.version === castle.kubernetes.version
        ? []
        : [
            versionFinding(
              "kube-apiserver",
              `it is ${cluster.version}, but castle.yaml specifies ${castle.kubernetes.version}`,
            ),
          ];
    return [...talos, ...mixed, ...kubelets, ...server];
  },
};

/** `castle up` changes no versions. */
function versionFinding(object: string, message: string): Finding {
  const fix = "castle upgrade, or set the running version in castle.yaml";
  return { severity: "warning", object, message, fix };
}
