import { describeStage } from "../../../clients/talos/stage.ts";
import { reachableNodes } from "../examination.ts";
import { suggest } from "../advice.ts";
import { needsNodes, onCluster, type Rule } from "../rule.ts";

export const bootFinished: Rule = {
  id: "boot-finished",
  title: "Every node has finished booting",
  unknown: needsNodes,
  diagnose: onCluster((examination) =>
    reachableNodes(examination).flatMap(({ node, state, services }) => {
      const { stage, ready } = state;
      if (stage === "running" && ready) return [];
      return {
        severity: stage === "running" ? ("warning" as const) : ("critical" as const),
        object: node.name,
        message: describeStage(state, services),
        ...suggest("castle events", `; castle talosctl -- -n ${node.address} dmesg`),
      };
    }),
  ),
};
