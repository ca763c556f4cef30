import { suggest } from "../advice.ts";
import { onCluster, type Rule } from "../rule.ts";

export const unknownNodes: Rule = {
  id: "unknown-nodes",
  title: "Every Kubernetes node is listed in castle.yaml",
  diagnose: onCluster(({ castle, cluster }) => {
    if (cluster.unreachable !== undefined) return { unknown: cluster.unreachable };
    return cluster.nodes
      .filter(({ name }) => !castle.nodes.some((node) => node.name === name))
      .map(({ name, ready }) => ({
        severity: "warning",
        object: name,
        message: `it is a Kubernetes node (${ready ? "Ready" : "NotReady"}) but is not in castle.yaml`,
        // A running kubelet would register the Node again, so `castle ghosts --cure` skips it.
        ...(ready
          ? suggest(
              `castle kubectl -- get node ${name} -o wide`,
              " shows its address; add the machine to castle.yaml, or power it off and run castle ghosts --cure",
            )
          : suggest("castle ghosts --cure")),
      }));
  }),
};
