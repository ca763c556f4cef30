import { hasAdoptedMachine } from "../../../spec/adoption.ts";
import type { Castle, CastleNode } from "../../../spec/castle.ts";
import type { PreflightFault } from "../plan.ts";
import { ADOPTED_TAG, INHERITED_TAG, ownershipTag } from "../../../formats/proxmox/tags.ts";
import { type Guest, ProxmoxClient } from "./proxmox-client.ts";

/** The guests that have the ID or the name of a node, and that castle must not treat as the node's machine. */
export function findOwnershipFaults(
  castle: Castle,
  guests: readonly Guest[],
  isLeaving: (vmid: number) => boolean,
): readonly PreflightFault[] {
  const tag = ownershipTag(castle.name);
  const foreign = guests.filter(({ kind, tags }) => kind === "container" || !tags.includes(tag));
  return castle.nodes.flatMap((node) => {
    const rival = foreign.find(
      ({ vmid, name }) => vmid === node.vmid || (name === node.name && !hasAdoptedMachine(node)),
    );
    if (rival !== undefined) return describeRival(tag, node, rival);
    const { tags = [] } = guests.find(({ vmid }) => vmid === node.vmid) ?? {};
    const isAdopted = tags.includes(ADOPTED_TAG);
    if (!(isAdopted || tags.includes(INHERITED_TAG)) || node.adopted !== undefined || isLeaving(node.vmid))
      return [];
    return {
      message: `VM ${node.vmid} ${isAdopted ? "was adopted" : "has the settings of an adopted machine"}, but castle.yaml has no adopted.nodes.${node.name}`,
      hint: `put that entry back: without it, the node would get another configuration and restart. For a new machine with castle's defaults and an empty system disk, run castle replace ${node.name}`,
    };
  });
}

function describeRival(tag: string, node: CastleNode, rival: Guest): PreflightFault {
  const what = rival.vmid === node.vmid ? `VM ID ${node.vmid}` : `the name ${node.name}`;
  const isContainer = rival.kind === "container";
  // A new guest's name appears after a few seconds.
  const named = rival.name === "" ? "" : ` (${rival.name})`;
  const who = `${isContainer ? "the container" : "VM"} ${rival.vmid}${named} on ${rival.host}`;
  const message = `${what} is used by ${who}${isContainer ? "" : `, which lacks the tag ${tag}`}`;
  if (hasAdoptedMachine(node))
    return {
      message,
      hint: "castle adopt adds the tag again; if another tool removed it, make that tool forget the machine",
    };
  const remedy =
    rival.vmid === node.vmid
      ? `choose another ID with nodes.overrides.${node.name}.vmid or hypervisor.proxmox.vmIds.from in castle.yaml`
      : `rename the node or that guest; a node's own ID is nodes.overrides.${node.name}.vmid`;
  return {
    message,
    hint: isContainer
      ? remedy
      : `if it is a running Talos node, take over its cluster with castle adopt; otherwise ${remedy}`,
  };
}

/** What would stop the deletion of these machines after their nodes have left the cluster. */
export async function findDeletionFaults(
  client: ProxmoxClient,
  leaving: readonly Guest[],
  signal: AbortSignal | undefined,
): Promise<readonly PreflightFault[]> {
  const faults = leaving.map(async (guest) => {
    const { name, vmid, host, lock = "" } = guest;
    // An interrupted run leaves these locks, which the deletion waits for or completes.
    if (/^(create|destroy|destroyed)$/.test(lock)) return [];
    const { protection } = await client.options(guest, "next", signal);
    const protectionFault = {
      message: `${name} cannot be deleted: VM ${vmid} on ${host} is protected`,
      hint: `to allow it, run on ${host}: qm set ${vmid} --protection 0`,
    };
    return [...findLockFaults(guest, "deleted"), ...(protection === "1" ? [protectionFault] : [])];
  });
  return (await Promise.all(faults)).flat();
}

/** Proxmox neither starts, stops, changes nor deletes a locked machine. */
export function findLockFaults(
  guest: Guest,
  action: "deleted" | "wiped" | "changed",
): readonly PreflightFault[] {
  const { name, vmid, host, lock } = guest;
  if (lock === undefined) return [];
  const cause =
    lock === "backup" ? `backs up VM ${vmid} on ${host}` : `has locked VM ${vmid} on ${host} (${lock})`;
  return [{ message: `${name} cannot be ${action} while Proxmox ${cause}`, hint: adviseUnlocking(guest) }];
}

export function adviseUnlocking({ vmid, host, lock }: Pick<Guest, "vmid" | "host" | "lock">): string {
  if (lock === "suspended") return `it is hibernated; to resume it, run on ${host}: qm start ${vmid}`;
  return `wait until that task has ended; if Proxmox shows none, run on ${host}: qm unlock ${vmid}`;
}
