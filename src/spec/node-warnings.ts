import type { Castle, CastleNode } from "./castle.ts";
import { controlPlanes } from "./control-planes.ts";
import { GUEST_AGENT, listContainers } from "./driver.ts";
import { getArchitecture } from "./metal.ts";
import type { SpecWarning } from "./warnings.ts";

export function findQuorumOnOneHost(castle: Castle): SpecWarning | undefined {
  const planes = controlPlanes(castle);
  const { kind, hosts } = castle.hypervisor;
  if (planes.length < 3) return undefined;
  for (const host of hosts) {
    const names = planes.filter((node) => node.host === host).map(({ name }) => name);
    if (names.length * 2 < planes.length) continue;
    return {
      id: "quorum-on-one-host",
      message: `${names.length} of ${planes.length} control planes (${names.join(", ")}) are on ${host}: without this host etcd has no quorum`,
      hint:
        hosts.length < 3
          ? `list three hosts in hypervisor.${kind === "lab" ? "lab.hosts" : "proxmox.nodes"}`
          : `spread them over ${hosts.join(", ")}: change host or hosts in nodes.controlPlanes or nodes.overrides`,
    };
  }
  return undefined;
}

export function findExtensionsInLab(castle: Castle): SpecWarning | undefined {
  // A lab simulates the guest agent if it is a node's only extension.
  const missing = listContainers(castle).flatMap(({ extensions }) =>
    extensions.join() === GUEST_AGENT ? [] : extensions,
  );
  if (missing.length === 0) return undefined;
  return {
    id: "extensions-in-lab",
    message: `the lab's containers do not support custom images and run without ${[...new Set(missing)].join(", ")}`,
  };
}

const HARDWARE: readonly (keyof CastleNode)[] = [
  "datastore",
  "cpuType",
  "machine",
  "firmware",
  "secureBoot",
  "disks",
  "pci",
  "usb",
];

export function findHardwareInLab(castle: Castle): SpecWarning | undefined {
  const { talos } = castle;
  const nodes = listContainers(castle);
  const keys = [
    ...HARDWARE.filter((key) => nodes.some((node) => [node[key] ?? []].flat().length > 0)),
    ...(nodes.some(({ nics }) => nics.some(({ dhcp }) => dhcp)) ? ["nics[].dhcp"] : []),
    ...(talos.kernelArgs.length > 0 ? ["talos.kernelArgs"] : []),
  ];
  if (nodes.length === 0 || keys.length === 0) return undefined;
  return {
    id: "hardware-in-lab",
    message: `a lab accepts these settings, but they have no effect inside its nodes, which are containers: ${keys.join(", ")}`,
    hint: "to run virtual machines, set hypervisor.lab.driver: qemu",
  };
}

export function findMixedArchitectures({ nodes, registry }: Castle): SpecWarning | undefined {
  const built = getArchitecture(nodes[0] ?? {});
  const others = nodes.filter(
    (node) => getArchitecture(node) !== built && (node.role === "controlplane" || node.taints.length === 0),
  );
  if (registry === undefined || others.length === 0) return undefined;
  return {
    id: "mixed-architectures",
    message: `castle builds sites, its exporter and vip-warden for ${built}, so they cannot run on ${others.map(({ name }) => name).join(", ")}`,
    hint: "give these workers a taint; with such a control plane, set network.vipWarden: off",
  };
}
