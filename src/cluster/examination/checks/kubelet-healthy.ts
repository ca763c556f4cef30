import { hasEnded } from "../../../clients/talos/service-state.ts";
import { criticalFinding } from "../../../manifests/read/finding.ts";
import type { Check } from "../check.ts";
import { reachableNodes } from "../examination.ts";

export const kubeletHealthy: Check = {
  id: "kubelet-healthy",
  title: "The kubelet is healthy on every node",
  requires: "nodes",
  judge: (examination) =>
    reachableNodes(examination).flatMap(({ node, services }) => {
      const kubelet = services.find(({ id }) => id === "kubelet");
      if (kubelet?.state === "Running" && kubelet.health === "healthy") return [];
      if (kubelet !== undefined && hasEnded(kubelet)) {
        const hint = kubelet.state === "Failed" ? "correct that cause, then run castle up" : "castle start";
        return criticalFinding(node.name, `its kubelet has stopped: ${kubelet.message}`, hint);
      }
      const message =
        kubelet === undefined
          ? "its kubelet was never started"
          : `its kubelet is ${kubelet.state}, ${kubelet.health}: ${kubelet.message}`;
      return criticalFinding(node.name, message, `castle talosctl -- -n ${node.address} logs kubelet`);
    }),
};
