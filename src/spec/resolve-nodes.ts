import { mapValues } from "es-toolkit";
import { formatAddress } from "./address.ts";
import { resolveAdoption } from "./adoption.ts";
import type { CastleNode, NetworkCard, Role } from "./castle.ts";
import { DEFAULT_SIZE, LAB_VM_SIZE, LAB_WORKLOADS_MEMORY, type NodeSize } from "./defaults.ts";
import type { Draft } from "./draft.ts";
import { GUEST_AGENT } from "./driver.ts";
import { listPoolSections } from "./edit/pool-section.ts";
import type { Hypervisor } from "./hypervisor.ts";
import { deriveMac, derivePoolVmId, hostOf, macAddresses, vmId } from "./identity.ts";
import { known } from "./known.ts";
import { resolveTaints } from "./labels.ts";
import { type MetalSettings, NO_VM_ID, omitKernelName } from "./metal.ts";
import { buildTopologyLabels } from "./node-labels.ts";
import type { Outline, Group } from "./outline.ts";
import { resolveProxmoxOptions } from "./proxmox-options.ts";
import type { NodeSpec, PoolSpec } from "./schema-nodes.ts";
import type { Spec } from "./schema.ts";
import { parseSize } from "./size.ts";
import { resolvePatches } from "./user-patches.ts";

const MACHINES = { q35: "q35", i440fx: "i440fx", pc: "i440fx" } as const;
const FIRMWARES = { uefi: "uefi", ovmf: "uefi", bios: "bios", seabios: "bios" } as const;

interface Member {
  readonly group: Group;
  readonly index: number;
  readonly name: string;
  readonly pool: PoolSpec;
  readonly own: NodeSpec;
}

export function resolveNodes(
  spec: Spec,
  outline: Outline,
  hypervisor: Hypervisor,
  draft: Draft,
): CastleNode[] {
  // Excludes named pools: a MAC that was changed to avoid one of theirs would change again when the pool is removed.
  const macs = macAddresses(spec.castle, [
    ...known(outline.controlPlanes.names),
    ...known(outline.workers.names),
  ]);
  const findMac = (name: string) => macs.get(name) ?? deriveMac(spec.castle, name);
  const labDriver = typeof spec.hypervisor === "string" ? undefined : spec.hypervisor.lab?.driver;
  const runsInQemu = (driver = labDriver) => hypervisor.kind === "lab" && driver === "qemu";
  return listMembers(spec, outline).map((member) => {
    const { group, index, name, pool, own } = member;
    const metal = resolveMetal(member, draft.has(["adopted", "nodes", name, "like"]));
    const host = metal ? name : resolveHost(member, hypervisor);
    const sharesControlPlane = group.role === "controlplane" && spec.nodes?.controlPlanes?.workloads === true;
    const isLabVm = !metal && runsInQemu(own.driver ?? pool.driver);
    const usual = selectSize(hypervisor, group.role, { isLabVm, sharesControlPlane });
    const adopted = resolveAdoption(spec, draft, name);
    const hostname = pool.names?.[index] ?? name;
    const labels = {
      ...(adopted === undefined && buildTopologyLabels(spec.castle, host)),
      ...pool.labels,
      ...own.labels,
    };
    return {
      name,
      ...(hostname !== name && { hostname }),
      role: group.role,
      pool: group.name,
      workloads: group.role === "worker" || sharesControlPlane,
      address: formatAddress(known(group.addresses?.[index])),
      mac: own.mac?.toUpperCase() ?? (metal ? "" : findMac(name)),
      ...(adopted && { adopted }),
      host,
      ...(metal
        ? { metal, vmid: NO_VM_ID, nics: [], ...resolveHardware({}, usual) }
        : resolveVm(spec, member, hypervisor, usual)),
      ...(isLabVm && { driver: "qemu" as const }),
      labels: mapValues(labels, String),
      taints: resolveTaints(own.taints ?? pool.taints),
      extensions: resolveExtensions(spec, member),
      patches: [
        [...group.section, "patches"],
        ["nodes", "patches", name],
        ["nodes", "overrides", name, "patches"],
      ].flatMap((path) => resolvePatches(draft, path)),
    };
  });
}

/** @param isAdded to a pool of adopted nodes, whose disk may describe only those machines */
function resolveMetal({ pool, own }: Member, isAdded: boolean): MetalSettings | undefined {
  return (
    (own.metal ?? pool.metal) && { ...(isAdded ? omitKernelName(pool.metal) : pool.metal), ...own.metal }
  );
}

function selectSize(
  { kind }: Hypervisor,
  role: Role,
  { isLabVm, sharesControlPlane }: { readonly isLabVm: boolean; readonly sharesControlPlane: boolean },
): NodeSize {
  if (kind !== "lab") return DEFAULT_SIZE.proxmox[role];
  return {
    ...(isLabVm ? LAB_VM_SIZE : DEFAULT_SIZE.lab[role]),
    ...(sharesControlPlane && { memory: LAB_WORKLOADS_MEMORY }),
  };
}

function resolveHost({ group, index, pool, own }: Member, { hosts }: Hypervisor): string {
  return own.host ?? pool.host ?? pool.hosts?.[index % pool.hosts.length] ?? hostOf(hosts, group.role, index);
}

function resolveVm(spec: Spec, member: Member, hypervisor: Hypervisor, usual: NodeSize) {
  const { pool, own } = member;
  return {
    vmid: own.vmid ?? resolveVmId(spec, member),
    ...(own.vmid !== undefined && { hasOwnVmId: true as const }),
    ...resolveProxmoxOptions(pool.proxmox, own.proxmox),
    ...resolveHardware({ ...pool, ...own }, usual),
    nics: resolveCards(spec.castle, member, hypervisor.bridge),
  };
}

/** A physical machine does not inherit QEMU's guest agent, with which it would never finish booting. */
function resolveExtensions({ talos, adopted }: Spec, { name: node, pool, own }: Member): readonly string[] {
  const isPhysical = (own.metal ?? pool.metal) !== undefined && adopted?.nodes[node] === undefined;
  const inherited = [talos, ...(pool.metal ? [] : [pool])].flatMap((owner) => owner?.extensions ?? []);
  const kept = inherited.filter((name) => !isPhysical || name !== GUEST_AGENT);
  return [...new Set([...kept, ...((pool.metal && pool.extensions) ?? []), ...(own.extensions ?? [])])];
}

function listMembers(spec: Spec, { groups }: Outline): readonly Member[] {
  const sections = listPoolSections(spec);
  return groups.flatMap((group) =>
    known(group.names).map((name, index) => ({
      group,
      index,
      name,
      pool: sections.get(group.name) ?? {},
      own: spec.nodes?.overrides?.[name] ?? {},
    })),
  );
}

function resolveVmId({ castle, hypervisor }: Spec, { group, index, pool }: Member): number {
  if (group.isNamed) return (pool.vmIds?.from ?? derivePoolVmId(castle, group.name)) + index;
  const from = typeof hypervisor === "string" ? undefined : hypervisor.proxmox?.vmIds?.from;
  return vmId(castle, { role: group.role, index }, from);
}

function resolveHardware(node: NodeSpec, usual: NodeSize) {
  const { datastore, cpuType, machine, firmware, disks = [], pci = [], usb = [] } = node;
  return {
    cores: node.cores ?? usual.cores,
    memory: known(parseSize(node.memory ?? usual.memory)),
    disk: known(parseSize(node.disk ?? usual.disk)) / 1024,
    ...(datastore !== undefined && { datastore }),
    ...(cpuType !== undefined && { cpuType }),
    ...(machine !== undefined && { machine: MACHINES[machine] }),
    ...(firmware !== undefined && { firmware: FIRMWARES[firmware] }),
    disks: disks.map((disk) => ({ ...disk, size: known(parseSize(disk.size)) / 1024 })),
    pci,
    usb,
  };
}

function resolveCards(castle: string, { name, index, pool, own }: Member, bridge: string): NetworkCard[] {
  return (own.nics ?? pool.nics ?? []).map(({ addresses, mac, ...card }, slot) => {
    const address = addresses?.[own.nics === undefined ? index : 0];
    return {
      mac: mac?.toUpperCase() ?? deriveMac(castle, `${name}/net${slot + 1}`),
      bridge,
      dhcp: false,
      ...card,
      ...(address !== undefined && { address }),
    };
  });
}
