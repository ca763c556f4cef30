import type { DoctorInput, Rule, FindingBody } from "../rule.ts";
import { type Examination, reachableNodes } from "../examination.ts";
import { explainMissingArp, describeMac, collectHolders, describeOwner } from "../address-holders.ts";

/** Connections alternate between two machines that use the same address. */
export const addressConflict: Rule = {
  id: "address-conflict",
  title: "Two machines use the same address",
  // If this machine cannot use ARP, the nodes' neighbor tables are used instead.
  unknown: (examination) =>
    reachableNodes(examination).length === 0 ? explainMissingArp(examination) : undefined,
  diagnose: (input) => {
    const { examination } = input;
    if (examination === undefined) return [];
    return [...collectHolders(examination)]
      .filter(([, macs]) => macs.length > 1)
      .map(([address, macs]) => conflict(input, examination, address, macs));
  },
};

function conflict(
  input: DoctorInput,
  examination: Examination,
  address: string,
  macs: readonly string[],
): FindingBody {
  const owner = describeOwner(input, address);
  const rightful = examination.castle.nodes.find((node) => node.address === address);
  const stranger = macs.find((mac) => mac !== rightful?.mac) ?? "";
  const strangerNode = examination.castle.nodes.find(({ mac }) => mac === stranger);
  return {
    severity: "critical",
    object: owner === undefined ? address : `${owner} ${address}`,
    message: `${macs.length} machines use it: ${macs.map((mac) => describeMac(examination, mac)).join(", ")}`,
    evidence: macs.map((mac) => `ARP: who has ${address}? ${describeMac(examination, mac)}`),
    fix: "remove the address from the machine that should not have it, or disconnect that machine",
    command:
      strangerNode === undefined
        ? `ip neigh; the switch's MAC address table shows the port of ${stranger}`
        : `castle talosctl -- -n ${strangerNode.address} get addresses`,
    symptoms: owner === undefined ? [address] : [address, owner],
  };
}
