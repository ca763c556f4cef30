import { ignoreFailure } from "../../../../support/errors/failure.ts";
import { CARD_SLOT, DISK_SLOT } from "../../../../spec/adopted-vm.ts";
import type { Castle, CastleNode } from "../../../../spec/castle.ts";
import { toSuccessor } from "../../../../spec/successor.ts";
import type { MachineDifferences } from "../../plan.ts";
import { hasAdoptedDisks, listOwnDataDisks } from "../disk-settings.ts";
import { defineFurtherOptions, listStatedTags } from "../machine-settings.ts";
import { findExtraPrivilege, isTokenOption } from "../option-faults.ts";
import { findCard, readDiskSize, readStorage } from "../option-parts.ts";
import { parseTags } from "../ownership.ts";
import { bridgePath, holdsAny } from "../privileges.ts";
import type { MachineOptions } from "../proxmox-client.ts";
import type { MachineSpec } from "../setting.ts";
import { listSnapshots } from "../snapshots.ts";
import { findStorageSlot } from "../storage/disk.ts";
import { EFI_DISK, labelMachine, TPM_DISK } from "../virtual-machine.ts";
import { isIdentity } from "./describe.ts";
import { listOtherCards } from "./layout.ts";
import { describeLacks, findIdleFirewall, listLacks } from "./lacks.ts";
import { describeRemoval, type JobOwner, planRemovals, predictObstacle } from "./replication.ts";
import { planOptions } from "./new-options.ts";
import { adviseGrants, type JoinAccess, type Obstacle, readJoinAccess } from "./refusals.ts";
import { INERT, joinParts, readEffectiveParts } from "./options.ts";
import { findPredecessors, type InheritanceQuery, inheritFrom, type Predecessor } from "./records.ts";

/** @see MachineManager.describeDifferences */
export async function describeDifferences(
  query: InheritanceQuery,
  nodes: readonly CastleNode[],
  leaving: readonly JobOwner[],
): Promise<MachineDifferences> {
  const [predecessors, removals] = await Promise.all([
    findPredecessors(query, nodes),
    planRemovals(query, leaving),
  ]);
  const replicas = removals.map(describeRemoval);
  if (predecessors.size === 0) return { notes: replicas, losses: [] };
  const access = await readJoinAccess(query, query.connection.pool);
  const pairs = [];
  for (const node of nodes) {
    const old = predecessors.get(node.name);
    if (old === undefined) continue;
    const snapshots =
      old.guest?.vmid === node.vmid ? await listSnapshots(query, old.guest).catch(ignoreFailure) : [];
    const disks = planOptions({ ...query, node: specifySuccessor(query.castle, node, old) });
    pairs.push({
      node,
      old,
      snapshots,
      replication: await predictObstacle(query, { node, old, disks }, removals),
    });
  }
  const { notes, losses, obstacles } = compareMachines(query, access, pairs);
  const grants = adviseGrants(query.connection.token, obstacles).map(
    (advice) => `To grant what the token lacks, ${advice}`,
  );
  const isPending = losses.length > 0 && obstacles.some(({ isFinal }) => isFinal !== true);
  return { notes: [...notes, ...replicas, ...(isPending ? [PENDING_NOTE] : []), ...grants], losses };
}

const PENDING_NOTE =
  "The jobs and rules that a new VM lacks stay pending, and castle up restores them once it can";

interface Pair {
  readonly node: CastleNode;
  readonly old: Predecessor;
  /** Undefined: unknown. */
  readonly snapshots: readonly string[] | undefined;
  /** What would stop a replication job, apart from privileges. */
  readonly replication?: Obstacle | undefined;
}

type Cluster = Omit<MachineSpec, "node">;

function specifySuccessor(castle: Castle, node: CastleNode, old: Predecessor): CastleNode {
  return inheritFrom(castle, toSuccessor(castle, node.declared ?? node), old);
}

export function differsInOptions(cluster: Cluster, old: Predecessor): boolean {
  return (
    compareOptions({ ...cluster, node: specifySuccessor(cluster.castle, old.node, old) }, undefined, old)
      .length > 0
  );
}

export interface MachineComparison {
  readonly notes: readonly string[];
  readonly losses: readonly { readonly node: string; readonly name: string }[];
  readonly obstacles: readonly Obstacle[];
}

/** The notes have one sentence for each difference, with the nodes that have it. */
export function compareMachines(
  cluster: Cluster,
  access: JoinAccess,
  pairs: readonly Pair[],
): MachineComparison {
  const names = new Map<string, readonly string[]>();
  const all = pairs.flatMap(({ node: listed, old, snapshots, replication }) => {
    const node = specifySuccessor(cluster.castle, listed, old);
    const isAdded = old.node.name !== node.name;
    const lacks = listLacks(
      access,
      { node, old, replication },
      pairs.map((pair) => pair.node.vmid),
    );
    const differences = [
      ...compareOptions({ ...cluster, node }, access, old),
      ...describeLacks(lacks),
      ...findIdleFirewall(node, old),
      ...(snapshots?.map((name) => `would lack the snapshot ${name}`) ?? [
        "would lack any snapshots, which could not be listed",
      ]),
    ];
    const subject = isAdded ? `unlike that of ${old.node.name}, a new VM` : "a new VM";
    for (const text of differences.map((one) => `${subject} ${one}`))
      names.set(text, [...(names.get(text) ?? []), node.name]);
    return lacks.map((lack) => ({ ...lack, node: node.name, isAdded }));
  });
  return {
    notes: [...names].map(([text, nodes]) => `${nodes.join(", ")}: ${text}`),
    losses: all.filter(({ isAdded }) => !isAdded).map(({ node, name }) => ({ node, name })),
    obstacles: all.map(({ obstacle }) => obstacle),
  };
}

/** Their values may be private, or long. */
const UNSHOWN = /^(args|description|smbios1)$/;

function compareOptions(
  spec: MachineSpec,
  access: JoinAccess | undefined,
  old: Predecessor,
): readonly string[] {
  const { options } = old;
  if (options === undefined) return [];
  const { node } = spec;
  const planned = predictOptions(spec);
  const isAdded = old.node.name !== node.name;
  const kept =
    !isAdded && hasAdoptedDisks(parseTags(options["tags"])) ? listOwnDataDisks(options, node.vmid) : [];
  // A CSI driver attaches its volumes again, and a machine that has its system needs no CD.
  const isReplaced = (key: string) =>
    DISK_SLOT.test(key) &&
    (/-pvc-|media=cdrom|-cloudinit/.test(options[key] ?? "") || key === findStorageSlot(options));
  const first = findCard(options, old.node.mac) ?? "net0";
  const isCompared = (key: string, [part, value]: readonly [string, string]) =>
    !(isAdded && (key === "name" || isIdentity(key, part, value))) &&
    !(key === first.replace("net", "ipconfig") && /^(ip|gw)$/.test(part)) &&
    // The firewall of such a node's card is a membership.
    !(/^(uuid|firewall)$/.test(part) && node.adopted === undefined);
  const keys = Object.keys({ ...options, ...planned }).filter(
    (key) => !INERT.test(key) && key !== "nameserver" && !kept.includes(key) && !isReplaced(key),
  );
  return keys.sort().flatMap((key) => {
    const card = listOtherCards(node).find(({ slot }) => slot === key);
    const needed = card
      ? { path: bridgePath(card), privilege: "SDN.Use" }
      : findExtraPrivilege(key, planned[key] ?? "");
    if (
      key in planned &&
      needed !== undefined &&
      access !== undefined &&
      !holdsAny(access.permissions, needed.path, [needed.privilege])
    )
      return `would lack ${key}, because the API token lacks ${needed.privilege} on ${needed.path}`;
    const read = (all: MachineOptions) =>
      new Map([...normalize(spec, key, all[key])].filter((part) => isCompared(key, part)));
    const [before, after] = [read(options), read(planned)];
    const [from, to] = [subtract(key, before, after), subtract(key, after, before)];
    if (from === to) return [];
    const remedy =
      key === first ? advisePort(node, key, before, after) : explain(key, options[key], planned[key]);
    if (UNSHOWN.test(key)) return `would ${to === "" ? "lack" : "have another"} ${key}${remedy}`;
    if (to === "") return `would lack ${key}: ${from}${remedy}`;
    return `would have ${key}: ${to}${from === "" ? "" : ` instead of ${from}`}${remedy}`;
  });
}

function predictOptions(spec: MachineSpec): MachineOptions {
  const options: Record<string, string> = { ...planOptions(spec), tags: listStatedTags(spec.node).join(";") };
  for (const { key, write } of defineFurtherOptions(spec.node, options))
    Object.assign(options, write(options[key] ?? "")[0]?.form);
  return options;
}

/** The parts that have an effect, without castle's own labels and the names of volumes. */
function normalize(
  { castle, node }: MachineSpec,
  key: string,
  value: string | undefined,
): ReadonlyMap<string, string> {
  if (value === undefined || value.trim() === labelMachine(castle, node).description) return new Map();
  if (key === "tags")
    return readEffectiveParts(
      key,
      parseTags(value.toLowerCase())
        .filter((tag) => !/^castle([-.]|$)/.test(tag) && tag !== node.role)
        .sort()
        .join(";"),
    );
  const storage = readStorage(value);
  if (key === EFI_DISK || key === TPM_DISK) return new Map([["storage", storage ?? ""]]);
  const parts = readEffectiveParts(key, value);
  if (!DISK_SLOT.test(key) || storage === undefined || value.startsWith("/")) return parts;
  const size = /:(\d+)(,|$)/.exec(value)?.[1] ?? Math.ceil(readDiskSize(value));
  for (const part of ["file", "format"]) parts.delete(part);
  return parts.set("storage", storage).set("size", `${size}G`);
}

type Parts = ReadonlyMap<string, string>;

function subtract(key: string, parts: Parts, others: Parts): string {
  return joinParts(
    key,
    [...parts].filter(([part, value]) => others.get(part) !== value),
  );
}

/** The old machine does not decide the first card's network, because castle.yaml may state a new one on purpose. */
function advisePort({ name, adopted }: CastleNode, key: string, before: Parts, after: Parts): string {
  const changed = ["bridge", "tag", "mtu"].filter((part) => before.get(part) !== after.get(part));
  if (adopted === undefined || changed.length === 0) return "";
  return `; to keep it as it is, add ${changed.map((part) => `${part}=${before.get(part) ?? 0}`).join()} to adopted.nodes.${name}.vm.${key}`;
}

function explain(key: string, old: string | undefined, planned: string | undefined): string {
  if (old === undefined || planned !== undefined || CARD_SLOT.test(key)) return "";
  if (old.includes("mapping=")) return `; to keep it, add it to ${key.startsWith("usb") ? "usb" : "pci"}`;
  if (key === "bios") return "; to keep it, set firmware: uefi";
  const needsRoot = DISK_SLOT.test(key)
    ? old.startsWith("/")
    : ![EFI_DISK, TPM_DISK].includes(key) && !isTokenOption(key, old);
  return needsRoot ? ", which only root can set" : "";
}
