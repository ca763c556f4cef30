import type { Check } from "../check.ts";

export const unknownNodes: Check = {
  id: "unknown-nodes",
  title: "Every Kubernetes node is listed in castle.yaml",
  judge: ({ castle, cluster }) => {
    if (cluster.unreachable !== undefined) return { unknown: cluster.unreachable };
    return cluster.nodes
      .filter(({ name }) => !castle.nodes.some((node) => node.name === name))
      .map(({ name, ready }) => ({
        severity: "warning",
        object: name,
        message: `it is a Kubernetes node (${ready ? "Ready" : "NotReady"}) but is not in castle.yaml`,
        // A running kubelet would register the Node again, so `castle ghosts --cure` skips it.
        fix: ready
          ? `castle kubectl -- get node ${name} -o wide shows its address; add the machine to castle.yaml, or power it off and run castle ghosts --cure`
          : "castle ghosts --cure",
      }));
  },
};
