import { critical, suggest, warning } from "../advice.ts";
import { type FindingBody, onCluster, type Rule } from "../rule.ts";

export const nodesReady: Rule = {
  id: "nodes-ready",
  title: "Every node in castle.yaml is registered, Ready and schedulable",
  diagnose: onCluster(({ castle, cluster }) => {
    if (cluster.unreachable !== undefined) return { unknown: cluster.unreachable };
    return castle.nodes.flatMap(({ name }): FindingBody[] => {
      const node = cluster.nodes.find((one) => one.name === name);
      if (node === undefined) {
        return [critical(name, "it is not registered with Kubernetes", suggest("castle up"))];
      }
      const findings: FindingBody[] = node.badConditions.map(({ type, message }) => ({
        severity: type === "Ready" ? "critical" : "warning",
        object: name,
        message: `${type === "Ready" ? "NotReady" : type}: ${message}`,
        ...suggest(`castle kubectl -- describe node ${name}`),
      }));
      const uncordon = suggest(`castle kubectl -- uncordon ${name}`);
      if (node.unschedulable)
        findings.push(warning(name, "it is cordoned and accepts no new pods", uncordon));
      return findings;
    });
  }),
};
