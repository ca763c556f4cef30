import { CastleError } from "../errors/castle-error.ts";
import type { Castle, CastleNode } from "../spec/castle.ts";
import type { ProxmoxConnection } from "./connection.ts";
import { findCardFaults, findMappingFaults } from "./device-faults.ts";
import { type WaitListener, guestsAtRest } from "./guests-at-rest.ts";
import { findMissingImages, listImages } from "./image.ts";
import { assertHostsOnline } from "./offline-hosts.ts";
import { ownershipTag } from "./ownership.ts";
import {
  bridgePath,
  holdsAny,
  missingPrivileges,
  pveumLines,
  type Requirement,
  requirements,
} from "./privileges.ts";
import type { Permissions, StorageResponse } from "./proxmox-responses.ts";
import type { Guest, ProxmoxClient } from "./proxmox-client.ts";
import { type Disk, listCards, listDisks } from "./virtual-machine.ts";
import { findStorageFaults } from "./storage/faults.ts";
import { readDiskInventory } from "./storage/inventory.ts";
import { specifyStorageDisk } from "./storage/disk.ts";
import { isOlder } from "../support/version.ts";

/** A problem that prevents creating the cluster's machines. */
export interface PreflightFault {
  readonly message: string;
  /** The command to run or the line to change. */
  readonly hint: string;
}

const GIB = 1024 ** 3;
/** GiB that a machine writes in its first hours. Thin-provisioned storage needs only this much. */
const FIRST_USE_GIB = 6;
/** An upper bound for the size of a Talos image, even with large extensions. */
export const IMAGE_SPACE = GIB;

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
  const [members, permissions, machines] = await Promise.all([
    client.hosts(signal),
    client.permissions(signal),
    guestsAtRest(client, castle, { signal, onWait }),
  ]);
  const known = [...members.keys()];
  const tag = ownershipTag(castle.name);
  const check = { castle, connection, permissions, client, signal };
  const inventory = await readDiskInventory(check, { hosts: members, guests: machines });
  const nodes = castle.nodes.map((node): CheckedNode => {
    const isNew = !machines.some(({ vmid, tags }) => vmid === node.vmid && tags.includes(tag));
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
  const places = await Promise.all(
    hosts
      .filter((host) => members.get(host) === "online")
      .map(async (host) => ({
        host,
        faults: await checkHost(
          check,
          host,
          nodes.filter((node) => node.host === host),
        ),
      })),
  );
  return [
    ...versionFaults(version),
    ...hosts.filter((host) => !known.includes(host)).map((host) => hostFault(host, known)),
    ...privilegeFaults(castle, connection, permissions),
    ...mergeHostFaults(places),
    ...ownershipFaults(castle, machines),
    ...(await findStorageFaults(check, inventory, leaving)),
  ];
}

type CheckedNode = CastleNode & { readonly isNew: boolean; readonly newDisk: Disk | undefined };

interface HostCheck {
  readonly castle: Castle;
  readonly connection: ProxmoxConnection;
  readonly permissions: Permissions;
  readonly client: ProxmoxClient;
  readonly signal: AbortSignal | undefined;
}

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
      .flatMap((name) => diskFaults({ host, storages }, connection, name, newDisks)),
    ...(isVisible(connection.imageDatastore) ? await imageFaults({ host, storages }, check) : []),
    ...nodes.flatMap((node) =>
      listCards(castle, node, connection).flatMap((card, index) =>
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
  assertNoFaults(privilegeFaults(castle, connection, await client.permissions(signal)));
}

/** @throws CastleError infra/preflight with every fault in its details, if there is one */
export function assertNoFaults(faults: readonly PreflightFault[]): void {
  if (faults.length > 0) throw preflightError(faults);
}

export function preflightError(faults: readonly PreflightFault[]): CastleError {
  const lines = faults.map((fault) => `- ${fault.message}\n  ${fault.hint.replaceAll("\n", "\n  ")}`);
  return new CastleError("infra/preflight", {
    message: `the hypervisor is not ready (${faults.length} ${faults.length === 1 ? "problem" : "problems"}):\n${lines.join("\n")}\nNothing has been changed`,
    hint: "correct these and run the same command again",
    details: { faults },
  });
}

interface HostResources {
  readonly host: string;
  readonly storages: readonly StorageResponse[];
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

function privilegeFaults(
  castle: Castle,
  connection: ProxmoxConnection,
  permissions: Permissions,
): readonly PreflightFault[] {
  const missing = missingPrivileges(permissions, requirements(castle, connection));
  return describeMissingPrivileges(connection, permissions, missing);
}

export function describeMissingPrivileges(
  { token }: Pick<ProxmoxConnection, "token">,
  permissions: Permissions,
  missing: readonly Requirement[],
): readonly PreflightFault[] {
  if (missing.length === 0) return [];
  const tokenId = token.reveal().replace(/=.*$/s, "");
  const privileges = [...new Set(missing.flatMap((requirement) => requirement.privileges))].sort();
  const lacks =
    Object.keys(permissions).length === 0 ? "has no privileges yet" : `lacks ${privileges.join(", ")}`;
  return [
    {
      message: `the API token ${tokenId} ${lacks}; to grant them, run as root on a Proxmox host:`,
      hint: pveumLines(tokenId, permissions, missing).join("\n"),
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

function diskFaults(
  { host, storages }: HostResources,
  connection: ProxmoxConnection,
  datastore: string,
  newDisks: readonly Disk[],
): readonly PreflightFault[] {
  const storage = storages.find((candidate) => candidate.storage === datastore);
  const hint = `correct ${datastore === connection.datastore ? "hypervisor.proxmox.datastore" : "the datastore or the host under nodes"} in castle.yaml`;
  if (storage === undefined) return [{ message: noStorage(datastore, host, storages), hint }];
  if (!contentOf(storage).includes("images")) {
    const message = `datastore ${datastore} on ${host} does not allow disk images`;
    return [{ message, hint: setContent(storage, "images") }];
  }
  const wanted = newDisks
    .filter((disk) => disk.datastore === datastore)
    .reduce(
      (sum, { size, serial }) =>
        sum + (isThick(storage) ? size : Math.min(size, serial === undefined ? FIRST_USE_GIB : 1)),
      0,
    );
  if (storage.avail === undefined || storage.avail >= wanted * GIB) return [];
  const free = Math.floor(storage.avail / GIB);
  const message = `datastore ${datastore} on ${host} has ${free} GiB free, but the new machines there need at least ${wanted} GiB`;
  return [{ message, hint: "free up space, choose another datastore, or make the disks smaller" }];
}

async function imageFaults(
  { host, storages }: HostResources,
  { castle, connection: { imageDatastore }, client, signal }: HostCheck,
): Promise<readonly PreflightFault[]> {
  const images = listImages(castle).filter((image) => image.host === host);
  const storage = storages.find((candidate) => candidate.storage === imageDatastore);
  const hint = "correct hypervisor.proxmox.imageDatastore in castle.yaml";
  if (storage === undefined) return [{ message: noStorage(imageDatastore, host, storages), hint }];
  if (storage.type !== undefined && !FILE_STORAGES.has(storage.type)) {
    const fitting = storages.filter(({ type }) => FILE_STORAGES.has(type ?? ""));
    const names = fitting.map((candidate) => candidate.storage).join(", ") || "none available";
    const message = `storage ${imageDatastore} on ${host} is of type ${storage.type}, which cannot store files to import`;
    return [{ message, hint: `choose another hypervisor.proxmox.imageDatastore: ${names}` }];
  }
  if (!contentOf(storage).includes("import")) {
    const message = `storage ${imageDatastore} on ${host} does not allow the content type import`;
    return [{ message, hint: setContent(storage, "import") }];
  }
  const { length } = await findMissingImages(client, images, imageDatastore, signal);
  if (storage.avail === undefined || storage.avail >= length * IMAGE_SPACE) return [];
  const free = (storage.avail / GIB).toFixed(1);
  const message = `storage ${imageDatastore} on ${host} has ${free} GiB free, but the Talos ${length === 1 ? "image needs" : "images need"} ${(length * IMAGE_SPACE) / GIB} GiB`;
  return [{ message, hint: "free up space there, or choose another hypervisor.proxmox.imageDatastore" }];
}

function ownershipFaults(castle: Castle, machines: readonly Guest[]): readonly PreflightFault[] {
  const tag = ownershipTag(castle.name);
  const foreign = machines.filter(({ kind, tags }) => kind === "container" || !tags.includes(tag));
  return castle.nodes.flatMap((node) => {
    const rival = foreign.find(({ vmid, name }) => vmid === node.vmid || name === node.name);
    if (rival === undefined) return [];
    const what = rival.vmid === node.vmid ? `VM ID ${node.vmid}` : `the name ${node.name}`;
    const isContainer = rival.kind === "container";
    // A new guest's name appears after a few seconds.
    const named = rival.name === "" ? "" : ` (${rival.name})`;
    const who = `${isContainer ? "the container" : "VM"} ${rival.vmid}${named} on ${rival.host}`;
    const message = `${what} is used by ${who}${isContainer ? "" : `, which lacks the tag ${tag}`}`;
    const removal = `${isContainer ? "pct" : "qm"} destroy ${rival.vmid}`;
    return [{ message, hint: `rename the cluster, or remove that guest: ${removal}` }];
  });
}

/** Types of storages that a file can be downloaded to. */
export const FILE_STORAGES: ReadonlySet<string> = new Set([
  "btrfs",
  "cephfs",
  "cifs",
  "dir",
  "glusterfs",
  "nfs",
]);

/** Whether the storage allocates a disk's full size on creation. */
function isThick({ type }: StorageResponse): boolean {
  return type === "lvm" || type === "iscsi" || type === "iscsidirect";
}

function noStorage(name: string, host: string, storages: readonly StorageResponse[]): string {
  const found = storages.map((storage) => storage.storage).join(", ") || "none";
  return `there is no storage ${name} on ${host}, found ${found}`;
}

function setContent(storage: StorageResponse, type: string): string {
  return `pvesm set ${storage.storage} --content ${[...contentOf(storage), type].join(",")}`;
}

export function contentOf({ content }: StorageResponse): readonly string[] {
  return content.split(",").filter((type) => type !== "");
}
