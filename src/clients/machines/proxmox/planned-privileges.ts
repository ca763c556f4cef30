import type { CastleNode } from "../../../spec/castle.ts";
import type { PlannedActions } from "../provider.ts";
import { notePoolName } from "../../../formats/proxmox/pool-names.ts";
import { assertNoFaults, describeMissingPrivileges } from "./preflight.ts";
import { missingPrivileges, type Requirement } from "./privileges.ts";
import type { ProxmoxQuery } from "./proxmox-client.ts";
import { listCsiSlots } from "./storage/csi.ts";

/** @throws CastleError infra/preflight with the commands that grant what the token lacks */
export async function assertActionsAllowed(
  { castle, connection, client, signal }: ProxmoxQuery,
  { switched, tagged, wiped, writesNote }: PlannedActions,
): Promise<void> {
  const [permissions, machines] = await Promise.all([client.permissions(signal), client.machines(signal)]);
  const { pool } = connection;
  const note = `/pool/${pool ?? notePoolName(castle.name)}`;
  const required: Requirement[] = writesNote
    ? [{ path: note, privileges: ["Pool.Allocate", "Pool.Audit"] }]
    : [];
  const find = ({ vmid }: CastleNode) => machines.find((machine) => machine.vmid === vmid);
  const add = async (node: CastleNode, privilege: string) => {
    // A machine that does not exist is in no pool, so a token that is limited to one has no privileges on it.
    if (find(node) !== undefined || !(await client.isIdFree(node.vmid, signal)))
      required.push({ path: `/vms/${node.vmid}`, privileges: ["VM.Audit", privilege] });
  };
  for (const node of switched) await add(node, "VM.PowerMgmt");
  for (const node of tagged) await add(node, "VM.Config.Options");
  for (const node of wiped) {
    const [machine, needed] = [find(node), { path: `/vms/${node.vmid}`, privileges: ["VM.Config.Disk"] }];
    if (machine === undefined || missingPrivileges(permissions, [needed]).length === 0) continue;
    if (listCsiSlots(await client.options(machine, "current", signal)).length > 0) required.push(needed);
  }
  assertNoFaults(
    describeMissingPrivileges(connection, permissions, missingPrivileges(permissions, required)),
  );
}
