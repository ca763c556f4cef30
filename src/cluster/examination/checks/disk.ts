import { reachableNodes } from "../examination.ts";
import { warning } from "../advice.ts";
import { needsNodes, onCluster, type Rule } from "../rule.ts";

/** The Talos v1.11 requirement, minus the size of the other system volumes. */
const MIN_DISK_MIB = 6 * 1024 - 1400;

/** Lab nodes use folders as disks, so they report no size. */
export const disk: Rule = {
  id: "disk",
  title: "Every node meets the Talos disk requirement",
  unknown: needsNodes,
  diagnose: onCluster((examination) =>
    reachableNodes(examination).flatMap(({ node, disk: found }) => {
      if (found === undefined || found >= MIN_DISK_MIB) return [];
      const message = `its EPHEMERAL volume has ${found} MiB, but Talos requires ${MIN_DISK_MIB}`;
      return warning(node.name, message, "give it a larger disk in castle.yaml, then: castle up");
    }),
  ),
};
