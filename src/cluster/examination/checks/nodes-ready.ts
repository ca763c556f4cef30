import type { Check } from "../check.ts";
import { criticalFinding, type Finding, warningFinding } from "../../../manifests/read/finding.ts";

export const nodesReady: Check = {
  id: "nodes-ready",
  title: "Every node in castle.yaml is registered, Ready and schedulable",
  judge: ({ castle, cluster }) => {
    if (cluster.unreachable !== undefined) return { unknown: cluster.unreachable };
    return castle.nodes.flatMap(({ name }): Finding[] => {
      const node = cluster.nodes.find((one) => one.name === name);
      if (node === undefined) {
        return [criticalFinding(name, "it is not registered with Kubernetes", "castle up")];
      }
      const findings: Finding[] = node.badConditions.map(({ type, message }) => ({
        severity: type === "Ready" ? "critical" : "warning",
        object: name,
        message: `${type === "Ready" ? "NotReady" : type}: ${message}`,
        fix: `castle kubectl -- describe node ${name}`,
      }));
      const uncordon = `castle kubectl -- uncordon ${name}`;
      if (node.unschedulable)
        findings.push(warningFinding(name, "it is cordoned and accepts no new pods", uncordon));
      return findings;
    });
  },
};
