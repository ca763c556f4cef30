import type { Castle, CastleNode } from "../spec/castle.ts";
import type { ProxmoxConnection } from "./connection.ts";
import { talosImage } from "./image.ts";
import { machineTags } from "./ownership.ts";

const GUEST_AGENT = "siderolabs/qemu-guest-agent";
/** Talos needs x86-64-v2; the provider's own default, qemu64, lacks it. */
export const CPU_TYPE = "x86-64-v2-AES";
export const SCSI_CONTROLLER = "virtio-scsi-pci";
export const SYSTEM_DISK = "scsi0";
export const CLOUD_INIT_SLOT = "ide2";

/** A new machine as the provider's resource `proxmox_virtual_environment_vm`. `listSettings` covers later changes. */
export function virtualMachine(
  castle: Castle,
  node: CastleNode,
  connection: ProxmoxConnection,
): Readonly<Record<string, unknown>> {
  const { network } = castle;
  return {
    name: node.name,
    vm_id: node.vmid,
    node_name: node.host,
    tags: machineTags(castle.name, node),
    description: `${node.role} of the castle ${castle.name}, managed by castle`,
    on_boot: true,
    started: true,
    // A machine that is deleted needs no orderly shutdown; its etcd membership has been ended before.
    stop_on_destroy: true,
    operating_system: { type: "l26" },
    // Terraform waits for no address: the extension starts only once castle has configured the machine, after
    // Terraform.
    ...(hasGuestAgent(node) ? { agent: { enabled: true, wait_for_ip: { disabled: true } } } : {}),
    cpu: { cores: node.cores, sockets: 1, type: CPU_TYPE },
    // Without a balloon: kubelet's reckoning and etcd's latency do not survive memory that goes away.
    memory: { dedicated: node.memory, floating: 0 },
    scsi_hardware: SCSI_CONTROLLER,
    boot_order: [SYSTEM_DISK],
    disk: {
      interface: SYSTEM_DISK,
      datastore_id: connection.datastore,
      import_from: `\${${talosImage(castle, node).address}.id}`,
      size: node.disk,
      discard: "on",
      iothread: false,
      ssd: true,
    },
    network_device: [networkCard(node.mac, connection.bridge, network.vlan)],
    initialization: {
      datastore_id: connection.datastore,
      interface: CLOUD_INIT_SLOT,
      dns: { servers: network.dns },
      ip_config: { ipv4: { address: `${node.address}/${network.prefix}`, gateway: network.gateway } },
    },
    // The provider must never update a machine: it would remove devices that others added, and cut the power.
    reboot_after_update: false,
    lifecycle: { ignore_changes: "all" },
  };
}

export function hasGuestAgent(node: CastleNode): boolean {
  return node.extensions.includes(GUEST_AGENT);
}

/** In JSON this is an attribute and not a block, so each of its keys must be there, null where unset. */
function networkCard(mac: string, bridge: string, vlan: number | undefined): Record<string, unknown> {
  return {
    bridge,
    disconnected: null,
    enabled: null,
    firewall: null,
    mac_address: mac,
    model: "virtio",
    mtu: null,
    queues: null,
    rate_limit: null,
    trunks: null,
    vlan_id: vlan ?? null,
  };
}
