import { hasAdoptedMachine } from "../../../spec/adoption.ts";
import type { Castle, CastleNode } from "../../../spec/castle.ts";
import { isOlder } from "../../../support/version.ts";
import type { PreflightFault } from "../plan.ts";
import type { ProxmoxConnection } from "./connection.ts";
import { diskFaults, type HostCheck, imageFaults } from "./datastore-faults.ts";
import { findCardFaults, findMappingFaults } from "./device-faults.ts";
import { type WaitListener, guestsAtRest } from "./guests-at-rest.ts";
import { listOtherCards } from "./inheritance/layout.ts";
import { findLeftoverFaults } from "./leftover-volumes.ts";
import { findDeletionFaults, findOwnershipFaults } from "./machine-faults.ts";
import { assertHostsOnline } from "./offline-hosts.ts";
import { findOptionFaults, mayNeedPrivileges, type OptionTarget } from "./option-faults.ts";
import { ownershipTag } from "../../../formats/proxmox/tags.ts";
import {
  bridgePath,
  findOnlyPool,
  holdsAny,
  missingPrivileges,
  pveumLines,
  readTokenId,
  type Requirement,
  requirements,
} from "./privileges.ts";
import type { Guest, ProxmoxClient, ProxmoxQuery } from "./proxmox-client.ts";
import type { Permissions } from "./proxmox-responses.ts";
import { findPoolFaults, listUntagged } from "./resource-pool.ts";
import { specifyStorageDisk } from "./storage/disk.ts";
import { findStorageFaults } from "./storage/faults.ts";
import { readDiskInventory } from "./storage/inventory.ts";
import { findSuccessorFaults } from "./successor-faults.ts";
import { findSizeFaults, listThickPools } from "./capacity.ts";
import { type Disk, listCards, listDisks } from "./virtual-machine.ts";
import { findReturnFaults } from "./adopted-disks/faults.ts";
import { listHolders, omitHeldDisks } from "./adopted-disks/inventory.ts";
import { preflightError } from "../preflight-error.ts";

interface HypervisorQuery {
  readonly client: ProxmoxClient;
  readonly signal?: AbortSignal;
}

interface PreflightQuery extends HypervisorQuery {
  readonly onWait?: WaitListener;
  /** Nodes whose machines are deleted first. */
  readonly leaving?: readonly CastleNode[];
}

/**
 * Checks all hypervisor requirements before anything is created, and reports all problems together.
 * @throws CastleError infra/endpoint-unreachable, infra/token-rejected, infra/certificate-untrusted: without a response
 *   nothing can be checked
 */
export async function preflight(
  castle: Castle,
  connection: ProxmoxConnection,
  { client, signal, onWait, leaving }: PreflightQuery,
): Promise<readonly PreflightFault[]> {
  const version = await client.version(signal);
  await assertHostsOnline(client, castle, { signal });
  const hosts = [...new Set(castle.nodes.map((node) => node.host))];
  const [members, permissions, guests, thickPools] = await Promise.all([
    client.hosts(signal),
    client.permissions(signal),
    guestsAtRest(client, castle, { signal, onWait }),
    listThickPools(client, signal),
  ]);
  const untagged = await listUntagged({ castle, connection, client, signal });
  const machines = guests.map((guest) => untagged.find(({ vmid }) => vmid === guest.vmid) ?? guest);
  const known = [...members.keys()];
  const isLeaving = (id: number) => leaving?.some(({ vmid }) => vmid === id) === true;
  const tag = ownershipTag(castle.name);
  const own = machines.filter(({ kind, tags }) => kind === "machine" && tags.includes(tag));
  const staying = own.filter(({ vmid }) => !isLeaving(vmid));
  const check = { castle, connection, permissions, thickPools, client, signal };
  const inventory = await readDiskInventory(check, { hosts: members, guests: machines });
  const nodes = omitHeldDisks(castle, await listHolders(check)).nodes.map((node): CheckedNode => {
    const isNew = !own.some(({ vmid }) => vmid === node.vmid);
    // A lab has whatever datastore, bridge or mapping a node names.
    const unchecked =
      castle.hypervisor.kind === "lab"
        ? { datastore: connection.datastore, disks: [], nics: [], pci: [], usb: [] }
        : {};
    const needsDisk =
      castle.hypervisor.kind !== "lab" && inventory.disks.every((disk) => disk.node !== node.name);
    return {
      ...node,
      ...unchecked,
      isNew,
      newDisk: needsDisk ? specifyStorageDisk(node, connection) : undefined,
    };
  });
  // An adopted machine has its disks and cards, and needs no image.
  const created = nodes.filter((node) => !hasAdoptedMachine(node));
  const places = await Promise.all(
    hosts
      .filter((host) => members.get(host) === "online" && created.some((node) => node.host === host))
      .map(async (host) => ({
        host,
        faults: await checkHost(
          check,
          host,
          created.filter((node) => node.host === host),
        ),
      })),
  );
  return [
    ...(created.length === 0 ? [] : versionFaults(version)),
    ...hosts.filter((host) => !known.includes(host)).map((host) => hostFault(host, known)),
    ...(await findAccessFaults({ castle, connection, client, signal }, permissions)),
    ...mergeHostFaults(places),
    ...(await findSizeFaults(
      client,
      castle,
      nodes.filter(({ isNew, vmid }) => isNew || isLeaving(vmid)),
      signal,
    )),
    ...findOwnershipFaults(castle, machines, isLeaving),
    ...(await findDeletionFaults(
      client,
      own.filter(({ vmid }) => isLeaving(vmid)),
      signal,
    )),
    ...(await findOptionFaults(check, await listOptionTargets(check, staying))),
    ...(await findSuccessorFaults(check, {
      created: castle.nodes.filter(
        (node) => !hasAdoptedMachine(node) && staying.every(({ vmid }) => vmid !== node.vmid),
      ),
      leaving: own.filter(({ vmid }) => isLeaving(vmid)),
    })),
    ...(await findLeftoverFaults(check, leaving)),
    ...(await findReturnFaults(check)),
    ...(await findStorageFaults(check, inventory, leaving)),
  ];
}

function listOptionTargets(
  { castle, client, signal }: ProxmoxQuery,
  staying: readonly Guest[],
): Promise<readonly OptionTarget[]> {
  const targets = castle.nodes.filter(mayNeedPrivileges).map(async (node) => {
    const machine = staying.find(({ vmid }) => vmid === node.vmid);
    return { node, options: machine && (await client.options(machine, "next", signal)) };
  });
  return Promise.all(targets);
}

type CheckedNode = CastleNode & { readonly isNew: boolean; readonly newDisk: Disk | undefined };

/** Proxmox omits what the token cannot access, so that is reported as a missing privilege instead. */
async function checkHost(
  check: HostCheck,
  host: string,
  nodes: readonly CheckedNode[],
): Promise<readonly PreflightFault[]> {
  const { castle, connection, permissions, client, signal } = check;
  const [storages, bridges, mappingFaults] = await Promise.all([
    client.storages(host, signal),
    client.bridges(host, signal),
    findMappingFaults(host, nodes, check),
  ]);
  const isVisible = (name: string) =>
    holdsAny(permissions, `/storage/${name}`, ["Datastore.Audit", "Datastore.AllocateSpace"]);
  const newDisks = nodes.flatMap((node) =>
    [node.isNew ? listDisks(node, connection) : [], node.newDisk ?? []].flat(),
  );
  const disks = [...nodes.flatMap((node) => listDisks(node, connection)), ...newDisks];
  const datastores = new Set(disks.map(({ datastore }) => datastore));
  return [
    ...[...datastores]
      .filter(isVisible)
      .flatMap((name) => diskFaults({ host, storages }, check, name, newDisks)),
    ...(isVisible(connection.imageDatastore) ? await imageFaults({ host, storages }, check) : []),
    ...nodes.flatMap((node) =>
      [
        ...listCards(castle, node, connection),
        ...(castle.hypervisor.kind === "lab"
          ? []
          : listOtherCards(node).filter(({ bridge }) => bridge !== "")),
      ].flatMap((card, index) =>
        holdsAny(permissions, bridgePath(card), ["SDN.Use", "SDN.Audit"])
          ? findCardFaults(
              host,
              bridges,
              // A lab supports any VLAN, even if its daemon is too old to report that.
              castle.hypervisor.kind === "lab" ? { ...card, vlan: undefined } : card,
              index === 0 ? "hypervisor.proxmox.bridge" : `the nics of ${node.pool}`,
            )
          : [],
      ),
    ),
    ...mappingFaults,
  ];
}

/**
 * Throws if the token lacks required privileges. The error lists the commands that grant them.
 * @throws CastleError infra/preflight, and what `preflight` throws
 */
export async function assertPrivileges(
  castle: Castle,
  connection: ProxmoxConnection,
  { client, signal }: HypervisorQuery,
): Promise<void> {
  assertNoFaults(
    await findAccessFaults({ castle, connection, client, signal }, await client.permissions(signal)),
  );
}

/** @throws CastleError infra/preflight with every fault in its details, if there is one */
export function assertNoFaults(faults: readonly PreflightFault[], outcome?: string): void {
  if (faults.length > 0) throw preflightError(faults, outcome);
}

function versionFaults(version: string): readonly PreflightFault[] {
  if (!isOlder(version, "8.4")) return [];
  const message = `Proxmox VE ${version} cannot import disk images over its API, expected 8.4 or newer`;
  return [{ message, hint: "upgrade the hosts: apt update && apt full-upgrade" }];
}

function hostFault(host: string, known: readonly string[]): PreflightFault {
  const message = `there is no Proxmox node ${host}, found ${known.join(", ")}`;
  return { message, hint: "correct hypervisor.proxmox.node or nodes in castle.yaml" };
}

async function findAccessFaults(
  query: ProxmoxQuery,
  permissions: Permissions,
): Promise<readonly PreflightFault[]> {
  const { castle, connection } = query;
  const missing = missingPrivileges(permissions, requirements(castle, connection));
  if (missing.length === 0) return findPoolFaults(query);
  const pool = connection.pool === undefined ? findOnlyPool(permissions) : undefined;
  if (pool === undefined) return describeMissingPrivileges(connection, permissions, missing);
  const message = `the API token can create machines only in the resource pool ${pool}`;
  return [{ message, hint: `set hypervisor.proxmox.pool: ${pool} in castle.yaml` }];
}

export function describeMissingPrivileges(
  { token, pool }: Pick<ProxmoxConnection, "token" | "pool">,
  permissions: Permissions,
  missing: readonly Requirement[],
): readonly PreflightFault[] {
  if (missing.length === 0) return [];
  const tokenId = readTokenId(token);
  const privileges = [...new Set(missing.flatMap((requirement) => requirement.privileges))].sort();
  const lacks =
    Object.keys(permissions).length === 0 ? "has no privileges yet" : `lacks ${privileges.join(", ")}`;
  return [
    {
      message: `the API token ${tokenId} ${lacks}; to grant them, run as root on a Proxmox host:`,
      hint: pveumLines(tokenId, permissions, missing, pool).join("\n"),
    },
  ];
}

/** A fault that several hosts share is reported once, with all their names. */
function mergeHostFaults(
  places: readonly { readonly host: string; readonly faults: readonly PreflightFault[] }[],
): readonly PreflightFault[] {
  const shared = new Map<string, { readonly fault: PreflightFault; readonly hosts: string[] }>();
  for (const place of places) {
    for (const fault of place.faults) {
      const key = JSON.stringify([fault.message.replace(` on ${place.host}`, ""), fault.hint]);
      const found = shared.get(key);
      if (found === undefined) shared.set(key, { fault, hosts: [place.host] });
      else if (!found.hosts.includes(place.host)) found.hosts.push(place.host);
    }
  }
  return [...shared.values()].map(({ fault: { message, hint }, hosts }) => ({
    message: message.replace(` on ${hosts[0]}`, ` on ${hosts.join(", ")}`),
    hint,
  }));
}
