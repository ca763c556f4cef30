import { controlPlanes } from "../../../spec/control-planes.ts";
import { reachableNodes } from "../examination.ts";
import { suggest, warning } from "../advice.ts";
import { type FindingBody, needsNodes, onCluster, type Rule } from "../rule.ts";

export const versions: Rule = {
  id: "versions",
  title: "Talos, etcd and Kubernetes run the configured versions",
  unknown: needsNodes,
  diagnose: onCluster((examination) => {
    const { castle, cluster } = examination;
    const talos = reachableNodes(examination).flatMap(({ node, talos: running }) =>
      compareVersion(node.name, "it runs Talos", running, castle.talos.version),
    );
    const etcd = new Set(reachableNodes(examination).flatMap(({ etcd: own }) => own?.status.version ?? []));
    const object = controlPlanes(castle)[0]?.name ?? "etcd";
    const message = `etcd members run versions ${[...etcd].sort().join(" and ")}`;
    const mixed: FindingBody[] = etcd.size > 1 ? [{ severity: "warning", object, message }] : [];
    if (cluster.unreachable !== undefined) return [...talos, ...mixed];
    const kubelets = cluster.nodes.flatMap(({ name, kubelet }) =>
      compareVersion(name, "its kubelet is", kubelet, castle.kubernetes.version),
    );
    const server = compareVersion("kube-apiserver", "it is", cluster.version, castle.kubernetes.version);
    return [...talos, ...mixed, ...kubelets, ...server];
  }),
};

/** `castle up` changes no versions. */
function compareVersion(object: string, subject: string, running: string, wanted: string): FindingBody[] {
  if (running === wanted) return [];
  const fix = suggest("castle upgrade", ", or set the running version in castle.yaml");
  return [warning(object, `${subject} ${running}, but castle.yaml specifies ${wanted}`, fix)];
}
