import type { Castle, CastleNode } from "../../spec/castle.ts";
import { LAB_HOSTS, ownImage } from "../../spec/defaults.ts";
import { listContainers } from "../../spec/driver.ts";
import { deriveMac, hostOf } from "../../spec/identity.ts";
import { versions } from "../../support/versions.ts";
import { throwawayHypervisor } from "../../cluster/infrastructure/throwaway-hypervisor.ts";
import type { Versions } from "../../spec/versions.ts";
import { selectPortable } from "./portable-patches.ts";
import { resolveBackup } from "../../spec/resolve-platform.ts";

/** For the containers that stand for physical machines. */
const FIRST_VM_ID = 100;

/**
 * The same cluster in a separate lab: the same nodes under the same names and addresses, so that every object of its
 * backup fits. The pod network and what Flux installs are in the backup, and are not installed again.
 */
export function createTwinSpec(castle: Castle, running: Versions): Castle {
  const { name, network, hypervisor, talos } = castle;
  const hosts = hypervisor.kind === "none" ? LAB_HOSTS : hypervisor.hosts;
  const taken = new Set(castle.nodes.map(({ vmid }) => vmid));
  let vmid = FIRST_VM_ID;
  const nodes = castle.nodes.map(
    ({ adopted: _adopted, declared: _declared, proxmox: _proxmox, metal, ...node }, index) => {
      if (metal === undefined) return node;
      while (taken.has(vmid)) vmid++;
      return {
        ...node,
        vmid: vmid++,
        mac: node.mac || deriveMac(name, node.name),
        host: hostOf(hosts, node.role, index),
      };
    },
  );
  // The copy consists of containers.
  const isPortable = listContainers(castle).length === nodes.length;
  const { cidr, prefix, gateway, vip, endpoint, vipWarden, cni, kubeProxy, coreDns } = network;
  return {
    name,
    backup: resolveBackup("off"),
    network: {
      cidr,
      prefix,
      gateway,
      ...(vip === undefined ? {} : { vip }),
      ...(endpoint === undefined ? {} : { endpoint }),
      ...(vipWarden === undefined
        ? {}
        : { vipWarden: ownImage(undefined, "vip-warden", versions.vipWarden) }),
      dns: [gateway],
      ntp: [],
      cni: cni === "cilium" ? "none" : cni,
      kubeProxy,
      coreDns,
    },
    nodes: nodes.map(({ driver: _driver, secureBoot: _secureBoot, ...node }) => ({
      ...(isPortable ? node : keepPortablePatches(node)),
      extensions: [],
    })),
    hypervisor: throwawayHypervisor(castle, { purpose: "twin", hosts }),
    talos: {
      version: running.talos,
      patches: isPortable ? talos.patches : selectPortable(talos.patches),
      extensions: [],
      kernelArgs: [],
    },
    kubernetes: { version: running.kubernetes },
    secrets: { kind: "file" },
    sites: [],
  };
}

function keepPortablePatches(node: CastleNode): CastleNode {
  return { ...node, patches: selectPortable(node.patches) };
}
