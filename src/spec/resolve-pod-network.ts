import { readEntry, readHelmValues } from "./bootstrap.ts";
import type { Castle } from "./castle.ts";
import type { Draft } from "./draft.ts";
import { formatPath, type Path } from "./problem.ts";
import type { Spec } from "./schema.ts";

const CILIUM = ["network", "cilium"];
const BOOTSTRAP = ["network", "bootstrap"];
const CHART = [...BOOTSTRAP, "chart"];

/** Adds network.cilium and network.bootstrap to a cluster whose CNI is known. Faults go to the draft. */
export function addPodNetwork(castle: Castle, { network = {} }: Spec, draft: Draft): Castle {
  const { cni, kubeProxy } = castle.network;
  const refuse = (path: Path, wanted: string) => {
    // A patch that cannot be decrypted here may turn flannel off.
    if (!draft.has(path) || draft.hasLockedFiles) return;
    const message = `${formatPath(path)} has no effect with cni: ${cni}`;
    draft.problem(path, { message, hint: `set network.cni to ${wanted}, or remove it`, part: "key" });
  };
  if (cni !== "cilium") refuse(CILIUM, "cilium");
  if (cni === "cilium") refuse(CHART, "none");
  const cilium = network.cilium && readHelmValues(draft, [...CILIUM, "values"], false);
  if (!kubeProxy && String(cilium?.values["kubeProxyReplacement"]) === "false") {
    draft.problem([...CILIUM, "values"], {
      message: "network.cilium.values turns kubeProxyReplacement off, but the cluster has no kube-proxy",
      hint: "remove that value, or install Cilium alongside kube-proxy with cni: none and network.bootstrap.chart",
    });
  }
  const bootstrap =
    cni !== "flannel" && network.bootstrap && readEntry(draft, BOOTSTRAP, network.bootstrap, "network");
  return {
    ...castle,
    network: { ...castle.network, ...(cilium && { cilium }), ...(bootstrap && { bootstrap }) },
  };
}
