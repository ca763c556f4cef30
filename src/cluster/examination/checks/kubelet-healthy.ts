import { hasEnded } from "../../../clients/talos/service-state.ts";
import { reachableNodes } from "../examination.ts";
import { critical, suggest } from "../advice.ts";
import { needsNodes, onCluster, type Rule } from "../rule.ts";

export const kubeletHealthy: Rule = {
  id: "kubelet-healthy",
  title: "The kubelet is healthy on every node",
  unknown: needsNodes,
  diagnose: onCluster((examination) =>
    reachableNodes(examination).flatMap(({ node, services }) => {
      const kubelet = services.find(({ id }) => id === "kubelet");
      if (kubelet?.state === "Running" && kubelet.health === "healthy") return [];
      if (kubelet !== undefined && hasEnded(kubelet)) {
        const hint =
          kubelet.state === "Failed" ? "correct that cause, then run castle up" : suggest("castle start");
        return critical(node.name, `its kubelet has stopped: ${kubelet.message}`, hint);
      }
      const message =
        kubelet === undefined
          ? "its kubelet was never started"
          : `its kubelet is ${kubelet.state}, ${kubelet.health}: ${kubelet.message}`;
      return critical(node.name, message, suggest(`castle talosctl -- -n ${node.address} logs kubelet`));
    }),
  ),
};
