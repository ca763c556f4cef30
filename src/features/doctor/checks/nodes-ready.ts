import type { Check } from "../check.ts";
import type { Finding } from "../../../manifests/read/finding.ts";

export const nodesReady: Check = {
  id: "nodes-ready",
  title: "Every node in castle.yaml is registered, Ready and schedulable",
  judge: ({ castle, cluster }) => {
    if (cluster.unreachable !== undefined) return { unknown: cluster.unreachable };
    return castle.nodes.flatMap(({ name }): Finding[] => {
      const node = cluster.nodes.find((one) => one.name === name);
      if (node === undefined) {
        return [
          {
            severity: "critical",
            object: name,
            message: "it is not registered with Kubernetes",
            fix: "castle up",
          },
        ];
      }
      return [
        ...node.badConditions.map(({ type, message }) => ({
          severity: type === "Ready" ? ("critical" as const) : ("warning" as const),
          object: name,
          message: `${type}: ${message}`,
          fix: `castle kubectl -- describe node ${name}`,
        })),
        ...(node.unschedulable
          ? [
              {
                severity: "warning" as const,
                object: name,
                message: "it is cordoned and accepts no new pods",
                fix: `castle kubectl -- uncordon ${name}`,
              },
            ]
          : []),
      ];
    });
  },
};
