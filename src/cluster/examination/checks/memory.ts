import { reachableNodes } from "../examination.ts";
import { warning } from "../advice.ts";
import { needsNodes, onCluster, type Rule } from "../rule.ts";

/** The Talos v1.11 requirement, minus the memory that the kernel reserves. */
const MIN_MEMORY_MIB = { controlplane: 2048 - 256, worker: 1024 - 128 } as const;

export const memory: Rule = {
  id: "memory",
  title: "Every node meets the Talos memory requirement",
  unknown: needsNodes,
  diagnose: onCluster((examination) =>
    reachableNodes(examination).flatMap(({ node, memory: found }) => {
      if (found === undefined || found >= MIN_MEMORY_MIB[node.role]) return [];
      const message = `it has ${found} MiB of memory, but Talos requires ${MIN_MEMORY_MIB[node.role]}`;
      return warning(node.name, message, "give it more memory in castle.yaml, then: castle up");
    }),
  ),
};
