import { reachableNodes } from "../examination.ts";
import { apiAddress } from "../../../spec/control-planes.ts";
import { critical, suggest } from "../advice.ts";
import { needsNodes, onCluster, type Rule } from "../rule.ts";

export const vipHolder: Rule = {
  id: "vip-holder",
  title: "Exactly one control plane holds the VIP",
  unknown: needsNodes,
  appliesTo: ({ castle }) => castle.network.vip !== undefined,
  diagnose: onCluster((examination) => {
    const vip = apiAddress(examination.castle);
    const reachable = reachableNodes(examination);
    const holders = reachable.filter(({ addresses }) => addresses.includes(vip)).map(({ node }) => node.name);
    if (holders.length === 1) return [];
    if (holders.length === 0) {
      const candidates = examination.nodes
        .filter(({ node, unreachable }) => node.role === "controlplane" && unreachable !== undefined)
        .map(({ node }) => node.name)
        .filter((name) => !["stopped", "missing"].includes(examination.powers?.get(name) ?? "unknown"));
      if (candidates.length > 0)
        return { unknown: `${candidates.join(", ")} did not respond, and may hold it` };
      const message = "no node holds it; Talos takes up to 60 s to move it after a crash";
      const fix = suggest("castle kubeconfig --lan", " provides direct access to every control plane");
      return [critical(`VIP ${vip}`, message, fix)];
    }
    const message = `${holders.length} nodes hold it: ${holders.join(", ")}`;
    const fix = suggest("castle doctor", " shows which machine responds to it on the LAN");
    return [critical(`VIP ${vip}`, message, fix)];
  }),
};
