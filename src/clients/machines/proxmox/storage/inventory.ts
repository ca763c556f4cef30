import { ignoreFailure } from "../../../../support/errors/failure.ts";
import { listStorageNodes } from "../../../../spec/workload-nodes.ts";
import type { StoredDisk } from "../../disks.ts";
import type { Machine } from "../../provider.ts";
import type { ClusterView } from "../offline-hosts.ts";
import { parseParts } from "../option-parts.ts";
import type { ProxmoxQuery } from "../proxmox-client.ts";
import { findStorageSlot, parseVolume, specifyHolder, specifyStorageDisk } from "./disk.ts";
import type { ListedVolume } from "../proxmox-responses.ts";

export interface DiskInventory extends ClusterView {
  /** Undefined: it does not exist. */
  readonly holder: Machine | undefined;
  /** The holder's notes; undefined: it does not exist, or its host is offline. */
  readonly notes: string | undefined;
  readonly disks: readonly StoredDisk[];
  /** In the notes, but deleted, or gone with a host that has left the Proxmox cluster. */
  readonly lost: readonly StoredDisk[];
}

export interface Attachment {
  readonly machine: Machine;
  readonly slot: string;
  readonly volume: string;
  /** Talos takes it for the data disk. */
  readonly isStorage: boolean;
}

/** The holder's notes list the disks, so that a disk on a host that is offline is not taken for a missing one. */
export function formatNotes(
  castle: string,
  disks: readonly Pick<StoredDisk, "host" | "volume" | "size">[],
): string {
  return [
    `Owns the data disks of the castle ${castle}. Do not start or delete this VM.`,
    ...disks.map(({ host, volume, size }) => `- ${volume} on ${host}, ${size} GiB`).sort(),
  ].join("\n");
}

function parseNotes(notes: string, holder: number): readonly StoredDisk[] {
  return [...notes.matchAll(/^- (\S+) on (\S+), (\d+) GiB/gm)].flatMap(([, volume = "", host = "", size]) => {
    const parsed = parseVolume(volume, holder);
    return parsed === undefined ? [] : [{ ...parsed, host, size: Number(size), reachableFrom: [] }];
  });
}

/** Finds the cluster's data disks using only the Proxmox API, regardless of the nodes in castle.yaml. */
export async function readDiskInventory(query: ProxmoxQuery, view?: ClusterView): Promise<DiskInventory> {
  const { castle, client, signal } = query;
  const { hosts, guests } = view ?? {
    hosts: await client.hosts(signal),
    guests: await client.guests(signal),
  };
  const wanted = specifyHolder(castle);
  // A clone has the tag too.
  const tagged = guests.filter(({ tags }) => tags.includes(wanted.tags[0]));
  const holder = tagged.find(({ vmid }) => vmid === wanted.vmid) ?? tagged[0];
  const isTaken = guests.some(({ vmid }) => vmid === wanted.vmid);
  if (holder === undefined && (isTaken || listStorageNodes(castle).length === 0))
    return { hosts, guests, holder, notes: undefined, disks: [], lost: [] };
  const notes =
    holder !== undefined && hosts.get(holder.host) === "online"
      ? ((await client.options(holder, "next", signal))["description"] ?? "").trim()
      : undefined;
  const { vmid } = holder ?? wanted;
  const noted = parseNotes(notes ?? "", vmid);
  const online = [...hosts.keys()].filter((host) => hosts.get(host) === "online").sort();
  // Before the first disk, a host without nodes that does not respond counts as offline.
  const isOptional = (host: string) =>
    holder === undefined && castle.nodes.every((node) => node.host !== host);
  const list = (host: string) =>
    isOptional(host) ? listHost(query, host, noted).catch(ignoreFailure) : listHost(query, host, noted);
  const listings = (await Promise.all(online.map(list))).flatMap((listing) => listing ?? []);
  const found = collectDisks(listings, vmid);
  const missing = noted.filter((disk) => found.every(({ node }) => node !== disk.node));
  const mayExist = (disk: StoredDisk) =>
    hosts.get(disk.host) === "offline" ||
    listings.some(
      ({ host, datastore, isShared, volumes }) =>
        volumes === undefined && datastore === disk.datastore && (isShared || host === disk.host),
    );
  const disks = [...found, ...missing.filter(mayExist)].sort((one, other) =>
    one.node.localeCompare(other.node),
  );
  return { hosts, guests, holder, notes, disks, lost: missing.filter((disk) => !mayExist(disk)) };
}

interface DatastoreListing {
  readonly host: string;
  readonly datastore: string;
  readonly isShared: boolean;
  /** Undefined if they cannot be listed. */
  readonly volumes: readonly ListedVolume[] | undefined;
}

/** `volumes` is undefined for a datastore that cannot be read. */
async function listHost(
  { castle, connection, client, signal }: ProxmoxQuery,
  host: string,
  noted: readonly StoredDisk[],
): Promise<readonly DatastoreListing[]> {
  const storages = await client.storages(host, signal);
  const datastores = new Set([
    ...storages
      .filter(({ content, enabled }) => enabled !== false && content.split(",").includes("images"))
      .map(({ storage }) => storage),
    ...noted.filter((disk) => disk.host === host).map(({ datastore }) => datastore),
    ...castle.nodes
      .filter((node) => node.host === host)
      .flatMap((node) => specifyStorageDisk(node, connection)?.datastore ?? []),
  ]);
  return Promise.all(
    [...datastores].map(async (datastore) => {
      const { shared = false, active = true } = storages.find(({ storage }) => storage === datastore) ?? {};
      const volumes = active ? await client.volumes(host, datastore, signal).catch(ignoreFailure) : undefined;
      return { host, datastore, isShared: shared, volumes };
    }),
  );
}

function collectDisks(listings: readonly DatastoreListing[], holder: number): readonly StoredDisk[] {
  const disks = new Map<string, StoredDisk>();
  for (const { host, isShared, volumes = [] } of listings) {
    for (const { volid, size = 0 } of volumes) {
      const parsed = parseVolume(volid, holder);
      if (parsed === undefined) continue;
      const key = isShared ? volid : `${host}/${volid}`;
      const reachableFrom = [...(disks.get(key)?.reachableFrom ?? []), host];
      disks.set(key, { ...parsed, host, size: Math.floor(size / 1024 ** 3), reachableFrom });
    }
  }
  return [...disks.values()];
}

/** The disks of these guests, with pending changes. Guests on hosts that are offline are left out. */
export async function readAttachments(
  { client, signal }: ProxmoxQuery,
  { hosts, guests }: ClusterView,
): Promise<readonly Attachment[]> {
  const machines = guests.filter(({ kind, host }) => kind === "machine" && hosts.get(host) === "online");
  const attachments: Attachment[] = [];
  for (const machine of machines) {
    const [next, current] = await Promise.all([
      client.options(machine, "next", signal),
      client.options(machine, "current", signal),
    ]);
    const options = { ...next, ...current };
    for (const [slot, option] of Object.entries(options).filter(([key]) =>
      /^(ide|sata|scsi|virtio)\d/.test(key),
    )) {
      const volume = parseParts(option).get("file") ?? "";
      attachments.push({ machine, slot, volume, isStorage: slot === findStorageSlot(options) });
    }
  }
  return attachments;
}

export function isAttachmentOf(disk: StoredDisk, { volume, machine }: Attachment): boolean {
  return volume === disk.volume && disk.reachableFrom.includes(machine.host);
}
