import { parse, stringify } from "yaml";
import type { SpecFile } from "../../cluster/context/context.ts";
import { isInRange, isUsable, parseAddress, parseCidr, parseRange } from "../../spec/address.ts";
import type { Castle, CastleNode } from "../../spec/castle.ts";
import { getAt } from "../../spec/config-tree.ts";
import { GUEST_AGENT } from "../../spec/driver.ts";
import { listTakenAddresses } from "../../spec/edit/layout.ts";
import { derivePoolVmId } from "../../spec/identity.ts";
import { known } from "../../spec/known.ts";
import { listVirtual } from "../../spec/metal.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { sha256 } from "../../support/sha256.ts";

/** The Proxmox options that only tune a machine. Others may take a device, or keep the machine from being deleted. */
const TUNING = /^(?:scsihw|scsi0|net0|balloon|cpuunits|cpulimit|numa|vga)$/;

/**
 * The castle.yaml of the test cluster. Its name and VM ID follow from the real cluster's name, so that any later run finds
 * what this one has left. It gets no patches, which may have addresses, secrets, and manifests of the real cluster.
 * @throws CastleError command/usage
 */
export function formatTestSpec(real: SpecFile, address: string | undefined, talos: string): string {
  const { castle } = real;
  const { hypervisor, network } = castle;
  const virtual = listVirtual(castle);
  const node = virtual.find(({ storage }) => storage !== undefined) ?? virtual[0];
  if (node === undefined || hypervisor.kind === "none") {
    const message = "The self-test creates a virtual machine, but castle.yaml has only physical ones";
    throw new CastleError("command/usage", { message, hint: "castle backup verify tests a backup in a lab" });
  }
  const name = `selftest-${sha256(castle.name).slice(0, 6)}`;
  const { cidr, gateway, dns, ntp, vlan, mtu } = network;
  return stringify({
    castle: name,
    hypervisor: describeHypervisor(castle, node, name),
    network: { cidr, gateway, dns, ntp: ntp.length > 0 ? ntp : undefined, vlan, mtu, vip: "off" },
    nodes: {
      controlPlanes: {
        addresses: [chooseAddress(real, address) ?? node.address],
        ...describeMachine(node),
      },
      workers: { count: 0 },
    },
    storage: { size: "2GiB", datastore: node.storage?.datastore },
    disks: castle.disks,
    talos: {
      version: talos,
      discovery: castle.talos.discovery,
      // Many others wait for a patch or a device, and Talos would never finish booting.
      extensions: node.extensions.filter((one) => one === GUEST_AGENT),
      kernelArgs: castle.talos.kernelArgs.filter(
        (one) => !/^(?:ip|talos\.(?:config|hostname)|siderolink)\b/.test(one),
      ),
    },
    kubernetes: castle.kubernetes,
  });
}

function describeHypervisor({ hypervisor }: Castle, { host }: CastleNode, name: string) {
  if (hypervisor.kind !== "proxmox")
    return { lab: { hosts: [host], internet: hypervisor.kind === "lab" ? hypervisor.internet : undefined } };
  const { kind: _, hosts: __, ...settings } = hypervisor;
  return { proxmox: { ...settings, node: host, vmIds: { from: derivePoolVmId(name, "selftest") } } };
}

function describeMachine(node: CastleNode) {
  const { datastore, cpuType, machine, firmware, secureBoot, driver } = node;
  const tuning = Object.entries(node.proxmox ?? {}).filter(([key]) => TUNING.test(key));
  return {
    workloads: true,
    memory: `${Math.max(2048, Math.min(node.memory, 4096))}MiB`,
    datastore,
    cpuType,
    machine,
    firmware,
    secureBoot,
    driver,
    proxmox: tuning.length > 0 ? Object.fromEntries(tuning) : undefined,
  };
}

/** A machine that is off does not respond, so the addresses in castle.yaml are refused without a probe. */
function chooseAddress({ castle, text }: SpecFile, address: string | undefined) {
  const { hypervisor, network, nodes, loadBalancer } = castle;
  // The test cluster has a lab of its own, and so its own network.
  if (hypervisor.kind === "lab") return address;
  const hint = `give --address a free address in ${network.cidr}, outside your router's DHCP range`;
  if (address === undefined)
    throw new CastleError("command/usage", { message: "The test cluster needs an address", hint });
  const number = parseAddress(address);
  if (number === undefined || !isUsable(known(parseCidr(network.cidr)), number))
    throw new CastleError("command/usage", { message: `${address} is not an address for a node`, hint });
  const isIn = (value: unknown) => typeof value === "string" && isInRange(parseRange(value), number);
  const owner = [
    nodes.find((node) => node.address === address)?.name,
    isIn(loadBalancer?.pool) && "loadBalancer.pool",
    isIn(getAt(parse(text), "network.dhcp")) && "network.dhcp",
    listTakenAddresses(castle).includes(address) && "the VIP, the gateway, or a server",
  ].find(Boolean);
  if (owner === undefined) return address;
  const message = `${address} belongs to ${owner} in castle.yaml`;
  throw new CastleError("lifecycle/address-taken", { message, hint });
}
