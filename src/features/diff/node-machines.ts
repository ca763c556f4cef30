import { isDeepStrictEqual } from "node:util";
import { hasAdoptedMachine } from "../../spec/adoption.ts";
import type { Castle, CastleNode } from "../../spec/castle.ts";
import { CPU_TYPE, LIVE_OPTIONS } from "../../spec/proxmox-options.ts";
import type { DataChange, Problem } from "./documents.ts";

export interface SpecNode {
  readonly castle: Castle;
  readonly node: CastleNode;
}

type ReadSettings = (side: SpecNode) => Readonly<Record<string, unknown>>;

function listChanged(before: SpecNode, after: SpecNode, read: ReadSettings): readonly string[] {
  const old = read(before);
  return Object.entries(read(after)).flatMap(([key, value]) => {
    if (isDeepStrictEqual(old[key], value)) return [];
    const both = [old[key], value];
    const isShown = both.every((one) => typeof one === "string" || typeof one === "number");
    return isShown ? `${key} ${both.join(" → ")}` : key;
  });
}

const readMachine: ReadSettings = ({ castle: { network, hypervisor }, node }) => {
  if (node.metal !== undefined) return {};
  const { cores, memory, disk, nics, pci, usb, proxmox = {} } = node;
  const host = hypervisor.kind === "proxmox" ? hypervisor : undefined;
  const datastore = node.datastore ?? host?.datastore;
  const options = Object.entries(proxmox).filter(([key]) => !LIVE_OPTIONS.has(key));
  const { gateway, dns, vlan, mtu } = network;
  return {
    cores,
    memory: `${memory} MiB`,
    disk: `${disk} GiB`,
    cpuType: node.cpuType ?? CPU_TYPE,
    ...(node.machine && { machine: node.machine }),
    datastore,
    nics,
    pci,
    usb,
    ...(node.storage && { storage: `${node.storage.size} GiB` }),
    ...Object.fromEntries(node.disks.map((one, index) => [`data disk ${index + 1}`, { datastore, ...one }])),
    // In a list, so that the value is not shown.
    ...Object.fromEntries(options.map(([key, value]) => [`proxmox ${key}`, [value]])),
    ...(!hasAdoptedMachine(node) && { mac: node.mac, bridge: host?.bridge, gateway, dns, vlan, mtu }),
  };
};

const readImage: ReadSettings = ({ castle: { talos }, node }) => ({
  Talos: talos.version,
  extensions: node.extensions.toSorted(),
  "kernel arguments": talos.kernelArgs,
  schematic: [node.adopted?.schematic],
});

const readFixed: ReadSettings = ({
  castle,
  node: { role, vmid, firmware = "bios", secureBoot, driver },
}) => ({
  role,
  vmid,
  firmware,
  secureBoot,
  driver,
  "disks.encryption": castle.disks?.encryption,
});

/**
 * Why a node restarts or is replaced, by the command that does it.
 * @param settings those of its machine configuration that Talos does not apply while it runs
 */
export function explainRestart(before: SpecNode, after: SpecNode, settings: readonly string[]): string {
  const list = (read: ReadSettings) => listChanged(before, after, read);
  // `up` applies nothing of a configuration whose system volumes differ.
  const volumes = settings.filter((path) => path.startsWith("VolumeConfig"));
  return Object.entries({
    "castle up restarts it": [...list(readMachine), ...(volumes.length > 0 ? [] : settings)],
    "castle upgrade restarts it": list(readImage),
    "castle upgrade restarts its Kubernetes components": list(({ castle }) => ({
      Kubernetes: castle.kubernetes.version,
    })),
    "it needs castle replace": [...list(readFixed), ...volumes],
    "it needs castle shift or castle replace": list(({ node }) => ({ address: node.address })),
  })
    .flatMap(([effect, causes]) => (causes.length === 0 ? [] : `${effect} for ${causes.join(", ")}`))
    .join("; ");
}

export function findShrunkDisks(
  old: CastleNode,
  next: CastleNode,
): readonly Pick<Problem, "message" | "fix">[] {
  const sizes = [
    ["the system disk", old.disk, next.disk] as const,
    ["the disk of storage", old.storage?.size, next.storage?.size] as const,
    ...old.disks.map(({ size }, index) => [`data disk ${index + 1}`, size, next.disks[index]?.size] as const),
  ];
  return sizes
    .filter(([, from = 0, to = Infinity]) => next.metal === undefined && to < from)
    .map(([name, from, to]) => ({
      message: `${name} cannot shrink from ${from} GiB to ${to} GiB, so castle up refuses the change`,
      fix: "keep the old size",
    }));
}

/** `castle up` deletes no disk. @param next undefined for a removed node */
export function findRemovedDisks(
  old: CastleNode,
  next?: CastleNode,
): readonly Pick<DataChange, "reason" | "steps">[] {
  const names = [
    ...(old.storage && !next?.storage ? ["the disk of storage"] : []),
    ...old.disks.map((_, index) => `data disk ${index + 1}`).slice(next?.disks.length),
  ];
  if (names.length === 0) return [];
  return [
    {
      reason: `castle.yaml no longer lists ${names.join(" and ")}, whose data stays on the host`,
      steps: [
        `Keep the entry, and move the data off ${old.name}; castle volumes list shows where the volumes are.`,
        next === undefined
          ? "Remove the node with castle scale, and commit its edit."
          : "Remove the entry in a later commit, after checking castle plan.",
      ],
    },
  ];
}
