import { listSlots } from "../../../spec/adopted-vm.ts";
import type { CastleNode } from "../../../spec/castle.ts";
import { getLab } from "../../../spec/lab.ts";
import type { PreflightFault } from "../plan.ts";
import { specifyNodeHolder } from "./adopted-disks/inventory.ts";
import { formatDeviceTag } from "./device-settings.ts";
import { setSlotsTag } from "./disk-settings.ts";
import { type NewNode, placeCards, placeDisks } from "./inheritance/layout.ts";
import { planOptions } from "./inheritance/new-options.ts";
import { listStatedTags } from "./machine-settings.ts";
import { isTagRestricted, limitsTags, type OptionAccess, readOptionAccess } from "./option-faults.ts";
import {
  findOnlyPool,
  formatGrant,
  holdsAny,
  missingPrivileges,
  pveumLines,
  readTokenId,
  requirements,
} from "./privileges.ts";
import type { ProxmoxQuery } from "./proxmox-client.ts";
import { specifyHolder } from "./storage/disk.ts";
import { labelMachine } from "./virtual-machine.ts";

/* What the token may do now is not what it may do once the old machines are gone. */

export interface Succession {
  /** The nodes that get new machines, with what those inherit. */
  readonly created: readonly NewNode[];
  /** The machines that are deleted first. */
  readonly leaving: readonly Pick<CastleNode, "vmid">[];
  /** A later command creates the machines, so a grant on `/vms/ID` can be renewed in between. */
  readonly isDeferred?: boolean;
}

export async function findSuccessorFaults(
  query: ProxmoxQuery,
  succession: Succession,
): Promise<readonly PreflightFault[]> {
  if (succession.created.length === 0 || getLab(query.castle) !== undefined) return [];
  const access = await readOptionAccess(query.client, query.connection, query.signal);
  return [...checkPrivileges(query, access, succession), ...checkTags(query, access, succession)];
}

/** Proxmox deletes the permissions on `/vms/ID` with the machine. It lists those from a pool there too, marked with 0. */
function checkPrivileges(
  { castle, connection }: ProxmoxQuery,
  { permissions }: OptionAccess,
  { created, leaving, isDeferred = false }: Succession,
): readonly PreflightFault[] {
  const ending = new Set(
    leaving
      .map(({ vmid }) => `/vms/${vmid}`)
      .filter((path) => !isDeferred || permissions[path]?.["VM.Allocate"] === 0),
  );
  const after = Object.fromEntries(Object.entries(permissions).filter(([path]) => !ending.has(path)));
  const required = requirements({ ...castle, nodes: created }, connection).filter(({ path }) =>
    ending.has(path),
  );
  const missing = missingPrivileges(after, required);
  if (missing.length === 0 || missingPrivileges(permissions, required).length > 0) return [];
  const [pool, paths] = [findOnlyPool(after), [...new Set(missing.map(({ path }) => path))].join(", ")];
  const grant = pveumLines(readTokenId(connection.token), after, missing);
  return [
    {
      message: `the API token could not create new machines, because Proxmox deletes its privileges on ${paths} with the old ones`,
      hint:
        pool === undefined
          ? [
              'see "Limit the token to a pool" in docs/reference/proxmox.md; or, to allow all VMs, run as root on a Proxmox host:',
              ...grant,
            ].join("\n")
          : `set hypervisor.proxmox.pool: ${pool} in castle.yaml`,
    },
  ];
}

/** @param isLimited the datacenter allows only certain tags; without Sys.Audit, only an attempt shows that */
export function checkTags(
  query: ProxmoxQuery,
  access: OptionAccess,
  { created, leaving }: Succession,
  isLimited = limitsTags(access),
): readonly PreflightFault[] {
  const { permissions, guests, tagRules, token } = access;
  if (holdsAny(permissions, "/", ["Sys.Modify"])) return [];
  const rule = tagRules?.["user-tag-access"];
  const staying = guests
    .filter(({ vmid }) => leaving.every((one) => one.vmid !== vmid))
    .flatMap(({ tags }) => tags);
  // With `existing`, a tag that is not on the list is allowed only while a guest has it.
  const ends = (tag: string) =>
    rule?.["user-allow"] === "existing" && ![...rule["user-allow-list"], ...staying].includes(tag);
  const holder = specifyHolder(query.castle);
  const needsHolder =
    created.some(({ storage }) => storage !== undefined) && !staying.includes(holder.tags[0]);
  // A machine that is gone already is better created than refused: without these, it keeps the tag castle.joining.
  const pending = leaving.length === 0 ? [] : created.flatMap(({ pendingTags = [] }) => pendingTags);
  const own = [
    ...created.flatMap((node) => listOwnTags(query, node)),
    ...pending,
    ...(needsHolder ? holder.tags : []),
  ];
  const needed = [...new Set([...own, ...created.flatMap(listStatedTags)])].sort();
  // `findOptionFaults` reports the other tags of `proxmox.tags`.
  const refused = needed.filter((tag) =>
    isTagRestricted(access, tag, isLimited) ? own.includes(tag) : ends(tag),
  );
  if (refused.length === 0) return [];
  return [
    {
      message: `the datacenter does not let the API token set these tags of new machines: ${refused.join(", ")}`,
      hint: [
        `in Proxmox, under Datacenter > Options, add these to User Tag Access, and none to Registered Tags: ${needed.join(";")}`,
        "or run as root on a Proxmox host:",
        ...formatGrant(token, "/", "Sys.Modify"),
      ].join("\n"),
    },
  ];
}

/** Those that castle sets on the node's new machine, and while it moves the data disks there. */
export function listOwnTags(query: ProxmoxQuery, node: CastleNode): readonly string[] {
  const { tags } = labelMachine(query.castle, node);
  if (node.adopted === undefined) return tags;
  const devices = Object.entries(planOptions({ ...query, node })).filter(
    ([key, value]) => placeCards(node).indexOf(key) > 0 || value.includes("mapping="),
  );
  const lists = [placeDisks(node), listSlots(node, "disks")].filter((slots) => slots.length > 1);
  return [
    ...tags,
    ...devices.map(([key, value]) => formatDeviceTag(key, value)),
    ...lists.flatMap((slots) => [setSlotsTag([], slots.slice(1)), specifyNodeHolder(query.castle, node).tag]),
  ];
}
