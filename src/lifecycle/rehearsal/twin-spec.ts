import type { Castle, CastleNode, UserPatch } from "../../spec/castle.ts";
import { ownImage } from "../../spec/defaults.ts";
import { versions } from "../../versions.ts";
import { throwawayHypervisor } from "../throwaway-hypervisor.ts";
import type { Versions } from "../../spec/versions.ts";
import { isJsonPatch } from "../../spec/user-patches.ts";

/**
 * The same castle in a lab of its own: the same nodes under the same names and addresses, so that every object of its
 * backup fits. What Flux installs is in the backup, and is not installed again.
 */
export function createTwinSpec(castle: Castle, running: Versions): Castle {
  const { name, network, hypervisor, nodes, talos } = castle;
  const isInLab = hypervisor.kind === "lab";
  const { cidr, prefix, gateway, vip, vipWarden, cni, kubeProxy, coreDns } = network;
  return {
    name,
    network: {
      cidr,
      prefix,
      gateway,
      ...(vip === undefined ? {} : { vip }),
      ...(vipWarden === undefined
        ? {}
        : { vipWarden: ownImage(undefined, "vip-warden", versions.vipWarden) }),
      dns: [gateway],
      ntp: [],
      cni,
      kubeProxy,
      coreDns,
    },
    nodes: nodes.map((node) => ({ ...(isInLab ? node : keepPortablePatches(node)), extensions: [] })),
    hypervisor: throwawayHypervisor(castle, { purpose: "twin", hosts: hypervisor.hosts }),
    talos: {
      version: running.talos,
      patches: isInLab ? talos.patches : selectPortable(talos.patches),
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

/** What patches say of the cluster and the kubelet; the rest is for disks, cards and kernels that a lab does not have. */
function selectPortable(patches: readonly UserPatch[]): readonly UserPatch[] {
  return patches.flatMap((patch): UserPatch[] => {
    if (isJsonPatch(patch.content)) {
      const content = patch.content.filter(({ path }) => /^\/(?:cluster|machine\/kubelet)\b/.test(path));
      return content.length === 0 ? [] : [{ ...patch, content }];
    }
    const { cluster, machine, ...document } = patch.content;
    if ("kind" in document) return [];
    const kubelet =
      typeof machine === "object" && machine !== null && "kubelet" in machine && machine.kubelet;
    const portable = {
      ...(cluster === undefined ? {} : { cluster }),
      ...(kubelet === false || kubelet === undefined ? {} : { machine: { kubelet } }),
    };
    return Object.keys(portable).length === 0 ? [] : [{ ...patch, content: portable }];
  });
}
