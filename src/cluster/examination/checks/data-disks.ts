import { DATA_DISK_LIMITS } from "../../../spec/monitoring.ts";
import { listStorageNodes } from "../../../spec/workload-nodes.ts";
import { formatBytes } from "../../../support/format.ts";
import { reachableNodes } from "../examination.ts";
import { critical, suggest } from "../advice.ts";
import { type FindingBody, needsNodes, onCluster, type Rule } from "../rule.ts";

export const dataDisks: Rule = {
  id: "data-disks",
  title: "Every data disk is mounted and has free space",
  unknown: needsNodes,
  appliesTo: ({ castle }) => listStorageNodes(castle).length > 0,
  diagnose: onCluster((examination) => {
    const nodes = reachableNodes(examination).filter(({ node }) => node.storage !== undefined);
    const findings = nodes.flatMap(({ node: { name: object }, dataDisk }): FindingBody | [] => {
      if (dataDisk === undefined) return [];
      if (dataDisk === "not mounted") {
        return critical(object, "its data disk is not mounted", suggest("castle up"));
      }
      const { size, free } = dataDisk;
      const used = 1 - free / size;
      if (used < DATA_DISK_LIMITS.warning) return [];
      return {
        severity: used < DATA_DISK_LIMITS.critical ? "warning" : "critical",
        object,
        message: `its data disk is ${Math.round(100 * used)}% full: ${formatBytes(free)} of ${formatBytes(size)} are free`,
        ...suggest(
          "castle volumes",
          " shows what uses it; or increase storage.size in castle.yaml, then: castle up",
        ),
      };
    });
    const unread = nodes.find(({ dataDisk }) => dataDisk === undefined);
    if (findings.length > 0 || unread === undefined) return findings;
    return { unknown: `${unread.node.name} did not list its file systems` };
  }),
};
