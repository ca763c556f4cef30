import type { Check } from "../check.ts";
import { reachableNodes } from "../examination.ts";
import { apiAddress } from "../../spec/control-planes.ts";

export const vipHolder: Check = {
  id: "vip-holder",
  title: "Exactly one control plane holds the VIP",
  requires: "nodes",
  appliesTo: ({ network }) => network.vip !== undefined,
  judge: (examination) => {
    const vip = apiAddress(examination.castle);
    const reachable = reachableNodes(examination);
    const holders = reachable.filter(({ addresses }) => addresses.includes(vip)).map(({ node }) => node.name);
    if (holders.length === 1) return [];
    if (holders.length === 0) {
      return [
        {
          severity: "critical",
          object: `VIP ${vip}`,
          message: "no node holds it; after a crash of its holder Talos needs up to 60 s",
          fix: "castle kubeconfig --lan knows every control plane meanwhile",
        },
      ];
    }
    return [
      {
        severity: "critical",
        object: `VIP ${vip}`,
        message: `${holders.length} nodes hold it: ${holders.join(", ")}`,
        fix: "castle doctor names the machine that answers for it on the LAN",
      },
    ];
  },
};
