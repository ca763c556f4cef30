import { warningFinding } from "../../../manifests/read/finding.ts";
import type { Check } from "../check.ts";
import { reachableNodes } from "../examination.ts";

/** The Talos v1.11 requirement, minus the memory that the kernel reserves. */
const MIN_MEMORY_MIB = { controlplane: 2048 - 256, worker: 1024 - 128 } as const;

export const memory: Check = {
  id: "memory",
  title: "Every node meets the Talos memory requirement",
  requires: "nodes",
  judge: (examination) =>
    reachableNodes(examination).flatMap(({ node, memory: found }) => {
      if (found === undefined || found >= MIN_MEMORY_MIB[node.role]) return [];
      const message = `it has ${found} MiB of memory, but Talos requires ${MIN_MEMORY_MIB[node.role]}`;
      return warningFinding(node.name, message, "give it more memory in castle.yaml, then: castle up");
    }),
};
