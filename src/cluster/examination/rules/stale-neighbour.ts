import type { Rule, FindingBody } from "../rule.ts";
import { reachableNodes } from "../examination.ts";
import { describeMac, findHolders, describeOwner } from "../address-holders.ts";

/** The node still sends packets to the previous holder of an address. */
export const staleNeighbour: Rule = {
  id: "stale-neighbour",
  title: "A node has a stale ARP entry",
  byArp: true,
  diagnose: (input) => {
    const { examination } = input;
    if (examination === undefined) return [];
    return reachableNodes(examination).flatMap(({ node, neighbours }) =>
      (neighbours ?? []).flatMap(({ address, mac, permanent }): FindingBody | [] => {
        // Multiple holders are reported by `address-conflict`.
        const [holder, ...others] = findHolders(input, address) ?? [];
        if (holder === undefined || others.length > 0 || holder === mac) return [];
        // A node that takes over an address keeps its entry for the previous holder, but delivers these packets locally.
        if (holder === node.mac) return [];
        const owner = describeOwner(input, address);
        return {
          severity: permanent ? "critical" : "warning",
          object: node.name,
          message: `it sends traffic for ${owner ?? "another machine"} at ${address} to ${describeMac(examination, mac)}, which does not have that address`,
          evidence: [
            `/proc/net/arp of ${node.name}: ${address} is at ${mac}${permanent ? ", permanent" : ""}`,
            `ARP: who has ${address}? ${describeMac(examination, holder)}`,
          ],
          fix: permanent
            ? "reboot the node; the entry was added manually and does not expire"
            : "the entry expires after the next failed connection; a reboot clears it immediately",
          command: `castle talosctl -- -n ${node.address} reboot`,
        };
      }),
    );
  },
};
