import type { CastleNode } from "../castle.ts";
import type { Draft } from "../draft.ts";
import { formatPath } from "../problem.ts";
import { NO_VM_ID } from "../metal.ts";
import { POOLS } from "../outline.ts";
import { listMembers, OVERRIDES } from "./members.ts";

/** A collision is a problem: resolving it silently would make one node's id or MAC depend on another pool. */
export function checkIdentities(draft: Draft, nodes: readonly CastleNode[]): void {
  const cardLists = new Map(listMembers(draft).map(({ name, locate }) => [name, locate("nics").path]));
  const claims = nodes.flatMap(({ name, pool, vmid, hasOwnVmId, mac, nics }) => [
    ...(vmid === NO_VM_ID
      ? []
      : [
          {
            name,
            what: `VM ID ${vmid}`,
            path: hasOwnVmId ? [...OVERRIDES, name, "vmid"] : [...POOLS, pool, "vmIds", "from"],
          },
        ]),
    ...(mac === "" ? [] : [{ name, what: `MAC address ${mac}`, path: [...OVERRIDES, name, "mac"] }]),
    ...nics.map((card, slot) => ({
      name,
      what: `MAC address ${card.mac}`,
      path: [...(cardLists.get(name) ?? []), slot, "mac"],
      remedy: [...OVERRIDES, name, "nics", slot, "mac"],
    })),
  ]);
  // Derived values first, so that the problem is at a value that the user wrote.
  claims.sort((one, other) => Number(draft.has(one.path)) - Number(draft.has(other.path)));
  const holders = new Map<string, string>();
  for (const claim of claims) {
    const { name, what, path } = claim;
    const holder = holders.get(what);
    holders.set(what, name);
    if (holder === undefined || !draft.isIntact(path)) continue;
    const key = formatPath("remedy" in claim ? claim.remedy : path);
    draft.problem(path, {
      message: `${name} would have the ${what}, which ${holder} already has`,
      hint: `set ${key} to a free value; if ${name} is already running, change ${holder} instead`,
    });
  }
}
