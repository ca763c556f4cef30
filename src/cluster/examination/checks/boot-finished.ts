import { describeStage } from "../../../clients/talos/stage.ts";
import type { Check } from "../check.ts";
import { reachableNodes } from "../examination.ts";

export const bootFinished: Check = {
  id: "boot-finished",
  title: "Every node has finished booting",
  requires: "nodes",
  judge: (examination) =>
    reachableNodes(examination).flatMap(({ node, state, services }) => {
      const { stage, ready } = state;
      if (stage === "running" && ready) return [];
      return {
        severity: stage === "running" ? ("warning" as const) : ("critical" as const),
        object: node.name,
        message: describeStage(state, services),
        fix: `castle events; castle talosctl -- -n ${node.address} dmesg`,
      };
    }),
};
