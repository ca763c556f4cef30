import { CastleError } from "../../../support/errors/castle-error.ts";
import { withNewMachines } from "../../../spec/adoption.ts";
import type { CastleNode } from "../../../spec/castle.ts";
import type { PreflightFault } from "../plan.ts";
import type { Machine } from "../provider.ts";
import { findCustomUserData, isCloudInitDrive } from "./cloud-init.ts";
import { resolveInheritance } from "./inheritance/records.ts";
import { findDeletionFaults, findLockFaults } from "./machine-faults.ts";
import { assertMachinesReachable } from "./offline-hosts.ts";
import { findOptionFaults } from "./option-faults.ts";
import { formatParts, parseParts } from "./option-parts.ts";
import { ownershipTag } from "../../../formats/proxmox/tags.ts";
import { assertNoFaults } from "./preflight.ts";
import { missingPrivileges, pveumLines, readTokenId } from "./privileges.ts";
import type { Guest, MachineOptions, ProxmoxQuery } from "./proxmox-client.ts";
import { findSuccessorFaults } from "./successor-faults.ts";

/* Read-only checks for what would stop a deletion, a wipe or a change of tags halfway. */

/** @throws CastleError infra/host-offline, infra/preflight */
export async function assertDeletable(
  query: ProxmoxQuery,
  machines: readonly Pick<Machine, "name" | "vmid">[],
  isFinal = false,
): Promise<void> {
  const { castle, client, signal } = query;
  const guests = await locateMachines(query, machines);
  const nodes = castle.nodes.filter((node) => guests.some(({ vmid }) => vmid === node.vmid));
  const recreated = withNewMachines(
    { ...castle, nodes },
    nodes.map(({ name }) => name),
  );
  // Machines can be deleted without the key of the store, which has their records.
  const { castle: inherited } = await resolveInheritance(
    { castle: recreated, connection: query.connection, client, signal },
    nodes,
  );
  assertNoFaults([
    ...(await findDeletionFaults(client, guests, signal)),
    ...(await findSuccessorFaults(query, {
      created: isFinal ? [] : inherited.nodes,
      leaving: guests,
      isDeferred: true,
    })),
    ...(await findOptionFaults(
      query,
      recreated.nodes.map((node) => ({ node })),
    )),
  ]);
}

/** @throws CastleError infra/host-offline, infra/preflight */
export async function assertWipeable(query: ProxmoxQuery, nodes: readonly CastleNode[]): Promise<void> {
  const faults = (await locateMachines(query, nodes)).map(async (guest) => {
    const options = await query.client.options(guest, "current", query.signal);
    const { platform = "nocloud" } = nodes.find(({ vmid }) => vmid === guest.vmid)?.adopted ?? {};
    return [
      ...findLockFaults(guest, "wiped"),
      ...(platform === "nocloud" ? findUserDataFaults(guest, options) : []),
    ];
  });
  assertNoFaults((await Promise.all(faults)).flat());
}

/** @throws CastleError infra/host-offline, infra/preflight */
export async function assertTaggable(query: ProxmoxQuery): Promise<void> {
  const guests = await locateMachines(query, query.castle.nodes, ({ kind }) => kind === "machine");
  assertNoFaults(guests.flatMap((guest) => findLockFaults(guest, "changed")));
}

/** @throws CastleError infra/permission-denied */
export async function assertPowerPrivileges({
  castle,
  client,
  connection,
  signal,
}: ProxmoxQuery): Promise<void> {
  const permissions = await client.permissions(signal);
  // Proxmox also lists the permissions that a machine has through its pool.
  const required = castle.nodes.map(({ vmid }) => ({
    path: `/vms/${vmid}`,
    privileges: ["VM.Audit", "VM.PowerMgmt"],
  }));
  const missing = missingPrivileges(permissions, required);
  if (missing.length === 0) return;
  const tokenId = readTokenId(connection.token);
  const names = new Set(missing.flatMap(({ privileges }) => privileges));
  throw new CastleError("infra/permission-denied", {
    message: `${tokenId} lacks ${[...names].join(", ")} on ${missing.map(({ path }) => path).join(", ")}`,
    hint: ["as root on a Proxmox host:", ...pveumLines(tokenId, permissions, missing, connection.pool)].join(
      "\n",
    ),
  });
}

/** Those that exist, on their current hosts and under the given names. @throws CastleError infra/host-offline */
async function locateMachines(
  { castle, client, signal }: ProxmoxQuery,
  machines: readonly Pick<Machine, "name" | "vmid">[],
  isIncluded = ({ tags }: Guest) => tags.includes(ownershipTag(castle.name)),
): Promise<readonly Guest[]> {
  if (machines.length === 0) return [];
  const [hosts, guests] = await Promise.all([client.hosts(signal), client.guests(signal)]);
  const found = machines.flatMap(({ name, vmid }) => {
    const guest = guests.find((one) => one.vmid === vmid && isIncluded(one));
    return guest === undefined ? [] : { ...guest, name };
  });
  assertMachinesReachable(hosts, found);
  return found;
}

function findUserDataFaults(
  { name, vmid, host }: Machine,
  options: MachineOptions,
): readonly PreflightFault[] {
  const { cicustom = "" } = options;
  const snippet = findCustomUserData(cicustom);
  if (snippet === undefined || !Object.values(options).some(isCloudInitDrive)) return [];
  const others = formatParts(new Map([...parseParts(cicustom)].filter(([part]) => part !== "user")));
  const edit = others === "" ? "--delete cicustom" : `--cicustom ${others}`;
  return [
    {
      message: `${name} cannot be wiped: it would load its configuration again from ${snippet} (cicustom of VM ${vmid})`,
      hint: `the running node does not need it. Run on ${host}: qm set ${vmid} ${edit} && qm cloudinit update ${vmid}`,
    },
  ];
}
