import { groupBy } from "es-toolkit";
import { type Document, isMap, isNode, parseDocument, visit } from "yaml";
import { GIB } from "../../support/units.ts";
import type { Castle, CastleNode } from "../castle.ts";
import { resolveAliases } from "../document.ts";
import { NODE_SECTIONS, toWrittenPath } from "../node-names.ts";
import type { ProxmoxSections } from "../template.ts";
import { BUILT_IN_POOLS, locatePool } from "./pool-section.ts";

/** The nodes that a restored cluster gets, and the sizes in GiB of the one that takes the pods of those left out. */
export interface NodeChoice {
  readonly nodes: readonly CastleNode[];
  readonly heir?: Readonly<Record<"memory" | "disk" | "storage", number> & { name: string }>;
}

/** The bytes of a backup's volumes on the class castle, and of all others. */
export type VolumeBytes = Readonly<Record<"own" | "other", number>>;

/** For Talos and the images. */
const SYSTEM_GIB = 20;
const MIN_MEMORY_GIB = 2;
/** The kubelet, Longhorn, and the file system each keep part of a disk free. */
const HEADROOM = 1.5;
/** The keys of a pool or an override that name something on the former hosts. */
const HOST_KEYS = ["host", "hosts", "datastore", "vmid", "vmIds", "nics", "pci", "usb"];

const sum = (values: readonly number[]) => values.reduce((total, value) => total + value, 0);

/** Its system disk and additional disks, without its data disk. */
export function sumDisks({ disk, disks }: CastleNode): number {
  return disk + sum(disks.map(({ size }) => size));
}

/**
 * In order of preference: all nodes, and then one control plane and one worker of decreasing size. The worker stays
 * because its extensions and patches may be what a storage system needs.
 * @param kept the physical machines that stay in the cluster
 */
export function listNodeChoices(
  castle: Castle,
  kept: readonly CastleNode[],
  bytes: VolumeBytes,
): NodeChoice[] {
  const nodes = castle.nodes.filter((node) => !kept.includes(node));
  const working = nodes.filter(({ workloads }) => workloads);
  const heir = working.find(({ role }) => role === "worker") ?? working[0];
  const few = new Set([nodes.find(({ role }) => role === "controlplane"), heir, ...kept]);
  const fewer = castle.nodes.filter((node) => few.has(node));
  if (heir === undefined) return [castle, { nodes: fewer }];
  const memories = [Math.ceil(sum(working.map(({ memory }) => memory)) / 1024)];
  for (let half = (memories[0] ?? 0) >> 1; half >= MIN_MEMORY_GIB; half >>= 1) memories.push(half);
  const [own = 0, other = 0] = [bytes.own, bytes.other].map((one) => Math.ceil((HEADROOM * one) / GIB));
  const sizes = [sum, (values: number[]) => Math.max(...values), () => 0].map((combine) => ({
    disk: Math.max(
      combine(working.map(({ disk }) => disk)),
      SYSTEM_GIB + Math.max(0, other + heir.disk - sumDisks(heir)),
    ),
    storage: Math.max(combine(working.map(({ storage }) => storage?.size ?? 0)), own),
  }));
  const heirs = sizes.flatMap((size) => memories.map((memory) => ({ name: heir.name, memory, ...size })));
  return [castle, ...heirs.map((one) => ({ nodes: fewer, heir: one }))];
}

interface NewHardware extends NodeChoice, Pick<ProxmoxSections, "hypervisor" | "network" | "pool"> {
  readonly kept: readonly CastleNode[];
  /** For the nodes, in their order. Undefined: the network is the same, so all addresses stay. */
  readonly addresses: readonly string[] | undefined;
  readonly maxCores: number;
}

/** Returns castle.yaml for other Proxmox hosts. All settings that do not depend on them stay, with their comments. */
export function editHardware(
  { text, castle }: { text: string; castle: Castle },
  wanted: NewHardware,
): string {
  const { nodes, heir, addresses, kept, maxCores } = wanted;
  const document = parseDocument(text, { merge: true });
  expandAliases(document);
  const written: unknown = document.toJS();
  const locate = (...path: [string, ...string[]]) => toWrittenPath(written, path);
  const put = (path: readonly unknown[], value?: unknown) => {
    if (value !== undefined) document.setIn(path, document.createNode(value, { flow: Array.isArray(value) }));
    else if (document.hasIn(path)) document.deleteIn(path);
  };
  const detach = (path: readonly unknown[], isPhysical: boolean) => {
    for (const key of [...HOST_KEYS, ...(isPhysical ? [] : ["metal"])]) put([...path, key]);
    for (const disk of [["storage"], ...Array.from({ length: 30 }, (_, index) => ["disks", index])])
      put([...path, ...disk, "datastore"]);
  };
  put(["hypervisor"], wanted.hypervisor);
  put(["storage", "datastore"]);
  for (const [path, value] of listNetworkEdits(castle, wanted)) put(path, value);
  for (const [pool, all] of Object.entries(groupBy(castle.nodes, (node) => node.pool))) {
    const [path, own] = [locatePool(pool), all.filter((node) => nodes.includes(node))];
    detach(
      path,
      all.some((node) => kept.includes(node)),
    );
    if (own.length === 0) put(path, BUILT_IN_POOLS.includes(pool) ? { count: 0 } : undefined);
    if (own.length === 0 || (own.length === all.length && addresses === undefined)) continue;
    for (const key of ["count", "from"]) put([...path, key]);
    put(
      [...path, "addresses"],
      own.map((node) => addresses?.[nodes.indexOf(node)] ?? node.address),
    );
    if (own.some((node, index) => node !== all[index]))
      put(
        [...path, "names"],
        own.map(({ name, hostname = name }) => hostname),
      );
  }
  for (const node of castle.nodes) {
    const path = locate("nodes", "overrides", node.name);
    detach(path, kept.includes(node));
    const override = document.getIn(path);
    if (isMap(override) && override.items.length === 0) put(path);
    if (!nodes.includes(node))
      for (const [section, key] of NODE_SECTIONS) put(locate(section, key, node.name));
    else if (!kept.includes(node) && node.cores > maxCores) put([...path, "cores"], maxCores);
  }
  if (heir !== undefined) {
    const path = locate("nodes", "overrides", heir.name);
    for (const key of ["memory", "disk"] as const) put([...path, key], `${heir[key]}GiB`);
    if (heir.storage > 0) put([...path, "storage"], { size: `${heir.storage}GiB` });
  }
  return document.toString({ lineWidth: 0 });
}

/** An edit may remove an anchor, or change a value in only one of its places. */
function expandAliases(document: Document): void {
  const targets = resolveAliases(document);
  visit(document, {
    Alias: (_, alias) => {
      const copy = targets.get(alias)?.clone();
      return isNode(copy) ? copy : undefined;
    },
  });
  visit(document, { Value: (_, node) => void delete node.anchor });
}

/** A path without a value is removed. */
function listNetworkEdits(castle: Castle, { addresses, network, pool }: NewHardware) {
  const edits: [readonly string[], unknown?][] = [[["network", "vlan"], network?.vlan]];
  if (addresses === undefined) return edits;
  for (const key of ["cidr", "gateway", "dns", "dhcp", "mtu"] as const)
    edits.push([["network", key], network?.[key]]);
  if (castle.network.vip !== undefined) edits.push([["network", "vip"], network?.vip]);
  if (castle.loadBalancer?.pool !== undefined) edits.push([["loadBalancer", "pool"], pool]);
  edits.push([["ingress", "address"]]);
  return edits;
}
