import { CastleError } from "../../../support/errors/castle-error.ts";
import type { Castle, CastleNode } from "../../../spec/castle.ts";
import type { Machine } from "../provider.ts";
import { isCloudInitDrive } from "./cloud-init.ts";
import { ownershipTag } from "../../../formats/proxmox/tags.ts";
import type { Guest, Hosts, ProxmoxClient } from "./proxmox-client.ts";
import type { StateResource } from "./state-file.ts";
import { listStorageContents } from "./storage-contents.ts";

interface NodeChange {
  /** Nodes whose machines are to be deleted. */
  readonly leaving?: readonly CastleNode[];
  readonly signal?: AbortSignal | undefined;
}

/** A node that cannot be changed because a host is off. */
interface Stranded {
  readonly node: Pick<CastleNode, "name" | "vmid"> & Partial<Pick<CastleNode, "role">>;
  readonly host: string;
  /** False if the machine does not exist yet and castle.yaml places it on this host. */
  readonly exists: boolean;
}

/**
 * Throws if machines are on an offline host, and lists both. Proxmox reserves the id of such a machine, so it cannot be
 * deleted or recreated. If the host came back, the machine would start with the address of its replacement.
 * @param castle its nodes are to exist afterwards
 * @throws CastleError infra/host-offline
 */
export async function assertHostsOnline(
  client: ProxmoxClient,
  castle: Castle,
  { leaving = [], signal }: NodeChange = {},
): Promise<void> {
  const [hosts, guests] = await Promise.all([client.hosts(signal), client.guests(signal)]);
  const view = { hosts, guests };
  const fault = findOfflineHosts(castle, leaving, view);
  if (fault === undefined) return;
  throw findOfflineHosts(castle, leaving, view, await chooseNewHosts(client, castle, view, signal)) ?? fault;
}

/** For each machine that may have replicas, or disks on shared storage, by its ID, a host that can take it over. */
type NewHosts = ReadonlyMap<number, string>;

/** The options of a machine on an offline host cannot be read, but the names of its volumes have its ID. */
async function chooseNewHosts(
  client: ProxmoxClient,
  { name, nodes, hypervisor }: Castle,
  { hosts, guests }: ClusterView,
  signal: AbortSignal | undefined,
): Promise<NewHosts> {
  const own = guests.filter((guest) => isOwn(guest, name));
  const rank = (host: string) =>
    hypervisor.hosts.some((one) => one === host)
      ? own.filter((machine) => machine.host === host).length
      : own.length + 1;
  const online = [...hosts.keys()]
    .filter((host) => hosts.get(host) === "online")
    .sort((one, other) => rank(one) - rank(other) || one.localeCompare(other));
  const contents = await listStorageContents(client, { hosts: online, withLocal: online }, signal);
  return new Map(
    own.flatMap(({ vmid }) => {
      const found = contents.filter(
        ({ shared, volumes }) =>
          volumes?.some((one) => one.vmid === vmid && (shared || !isCloudInitDrive(one.volid))) ?? true,
      );
      const replica = found.find(({ shared, volumes }) => !shared && volumes !== undefined);
      const placed = nodes.find((node) => node.vmid === vmid && online.includes(node.host));
      return found[0] === undefined ? [] : [[vmid, (replica ?? placed ?? found[0]).host]];
    }),
  );
}

/** Like `assertHostsOnline`, for a command that needs only these existing machines. @throws CastleError infra/host-offline */
export function assertMachinesReachable(hosts: Hosts, machines: readonly Machine[]): void {
  const lost = machines.filter(({ host }) => hosts.get(host) !== "online");
  if (lost.length === 0) return;
  const names = [...new Set(lost.map(({ host }) => host))];
  const stranded = lost.map((node) => ({ node, host: node.host, exists: true }));
  throw new CastleError("infra/host-offline", {
    message: names.map((host) => describe(host, { hosts, stranded })).join("\n"),
    hint: [
      `power on ${names.join(", ")} and run the same command again; if it is permanently lost, first run as root on another host:`,
      ...forgetLines(hosts, lost),
    ].join("\n"),
    details: { hosts: names, nodes: lost.map(({ name }) => name) },
  });
}

/** Cluster-wide Proxmox data, which is available even if some hosts are offline. */
export interface ClusterView {
  readonly hosts: Hosts;
  readonly guests: readonly Guest[];
}

export function findOfflineHosts(
  castle: Pick<Castle, "name" | "nodes">,
  leaving: readonly CastleNode[],
  { hosts, guests }: ClusterView,
  newHosts?: NewHosts,
): CastleError | undefined {
  const machines = new Map(
    guests.filter((guest) => isOwn(guest, castle.name)).map((machine) => [machine.vmid, machine]),
  );
  const placed = new Set(castle.nodes.map(({ name }) => name));
  const nodes = [...castle.nodes, ...leaving.filter(({ name }) => !placed.has(name))];
  const stranded = nodes.flatMap((node): readonly Stranded[] => {
    const machine = machines.get(node.vmid);
    if (machine !== undefined && hosts.get(machine.host) !== "online") {
      return [{ node, host: machine.host, exists: true }];
    }
    // An unknown host is reported separately.
    if (!placed.has(node.name) || hosts.get(node.host) !== "offline") return [];
    return [{ node, host: node.host, exists: false }];
  });
  if (stranded.length === 0) return undefined;
  return new CastleError("infra/host-offline", {
    message: [...new Set(stranded.map(({ host }) => host))]
      .map((host) => describe(host, { hosts, stranded }))
      .join("\n"),
    hint: remedy(hosts, stranded, newHosts),
    details: {
      hosts: [...new Set(stranded.map(({ host }) => host))],
      nodes: stranded.map(({ node }) => node.name),
    },
  });
}

/** Resources in the Terraform state that are on offline hosts, where they cannot be read or deleted. */
export function findOfflineResources(
  state: readonly StateResource[],
  hosts: Hosts,
): readonly StateResource[] {
  return state.filter(({ machine, image }) => {
    const host = machine?.host ?? image?.split("/")[0];
    return host !== undefined && hosts.get(host) !== "online";
  });
}

/**
 * The commands that remove permanently lost hosts from Proxmox, for root on a remaining host. A machine with replicas
 * or disks on shared storage moves to another host, because those disks would otherwise belong to no machine.
 * @param newHosts undefined: it is unknown where the disks are
 */
export function forgetLines(
  hosts: Hosts,
  machines: readonly Pick<Machine, "host" | "vmid">[],
  newHosts?: NewHosts,
): readonly string[] {
  const lost = [...new Set(machines.map(({ host }) => host))];
  const online = [...hosts.values()].filter((status) => status === "online").length;
  return [
    // Without a majority /etc/pve cannot be written.
    ...(online * 2 > hosts.size ? [] : [`pvecm expected ${online}`]),
    ...lost.filter((host) => hosts.has(host)).map((host) => `pvecm delnode ${host}`),
    ...machines.map(({ host, vmid }) => {
      const file = `/etc/pve/nodes/${host}/qemu-server/${vmid}.conf`;
      if (newHosts === undefined)
        return `mv ${file} /etc/pve/qemu-server/ # or rm that file, if the VM has no replica and no disk on shared storage`;
      return newHosts.has(vmid)
        ? `mv ${file} /etc/pve/nodes/${newHosts.get(vmid)}/qemu-server/`
        : `rm ${file}`;
    }),
  ];
}

/** A machine that is being created has no tag yet. */
function isOwn({ kind, tags, isBeingMade }: Guest, castle: string): boolean {
  return kind === "machine" && (isBeingMade || tags.includes(ownershipTag(castle)));
}

function describe(
  host: string,
  { hosts, stranded }: { readonly hosts: Hosts; readonly stranded: readonly Stranded[] },
): string {
  const there = stranded.filter((each) => each.host === host);
  const existing = there.filter(({ exists }) => exists).map(({ node }) => `${node.name} (VM ${node.vmid})`);
  const planned = there.filter(({ exists }) => !exists).map(({ node }) => node.name);
  const state = hosts.has(host) ? "is offline" : "is no longer in the Proxmox cluster";
  return [
    `Proxmox host ${host} ${state}`,
    ...(existing.length === 0 ? [] : [`it has ${existing.join(", ")}`]),
    ...(planned.length === 0 ? [] : [`castle.yaml places ${planned.join(", ")} there`]),
  ].join("; ");
}

function remedy(hosts: Hosts, stranded: readonly Stranded[], newHosts: NewHosts | undefined): string {
  const lost = [...new Set(stranded.map(({ host }) => host))].join(", ");
  const existing = stranded.filter(({ exists }) => exists);
  const machines = existing.map(({ host, node: { vmid } }) => ({ host, vmid }));
  const spec = `remove ${lost} from hypervisor.proxmox.nodes and every host and hosts key in castle.yaml`;
  // A lost control plane is still an etcd member until `castle replace` removes it.
  const next = existing.find(({ node }) => node.role === "controlplane") ?? existing[0];
  const command = next === undefined ? "the same command again" : `castle replace ${next.node.name}`;
  if (machines.length === 0) return `power on ${lost}; or ${spec}, then run ${command}`;
  const moves = existing.flatMap(({ node: { name, vmid } }) =>
    newHosts?.has(vmid) === true ? `, set nodes.overrides.${name}.host: ${newHosts.get(vmid)}` : [],
  );
  return [
    `power on ${lost} and run the same command again; if it is permanently lost, run as root on another host:`,
    ...forgetLines(hosts, machines, newHosts),
    `then ${spec}${moves.join("")}, and run ${command}`,
    ...(moves.length === 0
      ? []
      : [
          "if all disks of a VM are on shared storage or replicated, run castle up instead, which erases none",
        ]),
  ].join("\n");
}
