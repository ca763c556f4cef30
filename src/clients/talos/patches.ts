import type { Castle, CastleNode, MachinePatch, NetworkCard, UserPatch } from "../../spec/castle.ts";
import { getAt, getList, mergeTrees, nestAt, setAt } from "../../spec/config-tree.ts";
import { apiAddress } from "../../spec/control-planes.ts";
import { isContainer } from "../../spec/driver.ts";
import { canTalosSetLabel } from "../../spec/node-labels.ts";
import { listUserPatches, translatePatches } from "../../spec/patch-translation.ts";
import { choosesKubeletAddress, KUBELET_SUBNETS } from "../../spec/patched-subnets.ts";
import type { Secret } from "../../support/secret.ts";
import { CNI_ANNOTATION } from "../../formats/kubernetes-keys.ts";
import { buildStatedSettings } from "./adopted-settings.ts";
import { OWN_API_SERVER } from "./config-text.ts";
import { buildVolumePatches } from "./disk-encryption.ts";
import { isForControlPlanes } from "./document-kinds.ts";
import { buildInstall } from "./install-config.ts";
import { monitoringAccess, monitoringArgs } from "./monitoring.ts";
import type { NodeEnvironment } from "./node-environment.ts";
import { vipWarden } from "./vip-warden.ts";
import { buildStoragePatches } from "./volumes.ts";

/**
 * The patches that turn a role's generated configuration into this node's, in order, so the user's come last and win.
 * Pure and deterministic. The VLAN is not set here: the hypervisor tags the frames, because a machine in maintenance
 * mode must be reachable before it has a configuration.
 * @param diskKey for the disks that are encrypted with a static key
 */
export function buildPatches(
  castle: Castle,
  node: CastleNode,
  environment: NodeEnvironment,
  diskKey?: Secret,
): readonly [MachinePatch, ...UserPatch["content"][]] {
  const written = listUserPatches(castle, node).filter(
    (patch) =>
      node.role === "controlplane" || node.patches.includes(patch) || !isForControlPlanes(patch.content),
  );
  const ofDisks = [
    ...buildVolumePatches(castle, node, diskKey),
    ...buildStoragePatches(castle, node, diskKey),
  ];
  if (node.adopted !== undefined) {
    return [buildStatedSettings(castle, node), ...ofDisks, ...written.map(({ content }) => content)];
  }
  const ofUser = translatePatches(written);
  const own = mergeTrees(
    { machine: machine(castle, node, environment), cluster: cluster(castle, node, environment) },
    buildLabels(node, ofUser),
  );
  const replaced = REPLACED_LISTS.filter(
    (paths) =>
      getAt(own, paths[0]) !== undefined &&
      paths.some((path) => ofUser.some((patch) => getList(patch, path).length > 0)),
  ).map(([path]): string => path);
  if (ofUser.some((patch) => choosesKubeletAddress(patch, node))) replaced.push(KUBELET_SUBNETS);
  return [
    replaced.reduce((patch, path) => setAt(patch, path, undefined), own),
    ...ofDisks,
    ...ofUser,
    ...restoreLabels(node, ofUser),
    ...(node.role === "controlplane" && castle.network.cni === "cilium"
      ? [nestAt("machine.nodeAnnotations", { [CNI_ANNOTATION]: "cilium" })]
      : []),
    // The lab's registry stays as the last endpoint: no other has the images that castle builds.
    ...(replaced.includes(LAB_MIRROR) ? [nestAt(LAB_MIRROR, getAt(own, LAB_MIRROR))] : []),
  ];
}

const LAB_MIRROR = "machine.registries.mirrors.*.endpoints";

/**
 * Talos appends to lists, so castle leaves out its own where a patch sets one: by the first path, or by the others in
 * ResolverConfig and TimeSyncConfig.
 */
const REPLACED_LISTS = [
  ["machine.network.nameservers", "nameservers"],
  ["machine.time.servers", "ntp.servers", "ptp.devices"],
  [LAB_MIRROR],
] as const;

const LOOPBACK = "127.0.0.1";

function machine(castle: Castle, node: CastleNode, environment: NodeEnvironment): MachinePatch {
  const pods = node.role === "controlplane" ? vipWarden(castle) : [];
  return {
    // Forwards end on the loopback of the machine that castle runs on.
    certSANs: [LOOPBACK, ...(node.role === "controlplane" ? [apiAddress(castle)] : [])],
    network: network(castle, node),
    ...time(castle, node, environment),
    ...(Object.keys(environment.mirrors).length === 0
      ? {}
      : { registries: { mirrors: mirrors(environment) } }),
    kubelet: { extraConfig: kubelet(castle, node), nodeIP: { validSubnets: [ownSubnet(node)] } },
    ...monitoringAccess(castle, node),
    ...(pods.length === 0 ? {} : { pods }),
    install: buildInstall(castle, node),
  };
}

/**
 * Set explicitly so that Talos never picks another of the node's addresses. Otherwise a control plane that releases the
 * VIP briefly advertises etcd on it and restarts its kubelet twice.
 */
function ownSubnet({ address }: CastleNode): string {
  return `${address}/32`;
}

function network({ network: { prefix, gateway, vip, dns, mtu } }: Castle, node: CastleNode): MachinePatch {
  return {
    hostname: node.hostname ?? node.name,
    nameservers: dns,
    interfaces: [
      {
        // Talos compares MAC addresses as lowercase strings. A physical machine's card is pinned when it is configured.
        deviceSelector: node.mac === "" ? { physical: true } : { hardwareAddr: node.mac.toLowerCase() },
        dhcp: false,
        addresses: [`${node.address}/${prefix}`],
        routes: [{ network: "0.0.0.0/0", gateway }],
        ...(mtu === undefined ? {} : { mtu }),
        ...(node.role === "controlplane" && vip !== undefined ? { vip: { ip: vip } } : {}),
      },
      ...node.nics.map(buildCard),
    ],
  };
}

/** Above the 1024 of the first card's default route, so that a DHCP server's router does not replace it. */
const DHCP_ROUTE_METRIC = 4096;

/** A card without an address is listed too, because Talos runs DHCP on every card that is not. */
function buildCard({ mac, mtu, address, dhcp }: NetworkCard, index: number): MachinePatch {
  return {
    deviceSelector: { hardwareAddr: mac.toLowerCase() },
    dhcp,
    ...(address === undefined
      ? { dhcpOptions: { routeMetric: DHCP_ROUTE_METRIC + index } }
      : { addresses: [address] }),
    ...(mtu === undefined ? {} : { mtu }),
  };
}

/** Talos generates this label for control planes. Load balancers announce no address from a node that has it. */
const EXCLUDED_LABEL = "node.kubernetes.io/exclude-from-external-load-balancers";

function buildLabels(node: CastleNode, ofUser: readonly unknown[]): MachinePatch {
  // A patch that deletes the label would fail if it were gone already.
  const announces = node.role === "controlplane" && node.workloads && !mentionsKey(ofUser, EXCLUDED_LABEL);
  const nodeLabels = {
    ...(announces ? { [EXCLUDED_LABEL]: { $patch: "delete" } } : {}),
    ...Object.fromEntries(Object.entries(node.labels).filter(([key]) => canTalosSetLabel(node, key))),
  };
  return Object.keys(nodeLabels).length === 0 ? {} : { machine: { nodeLabels } };
}

/** Patches that are written for plain Talos replace or delete all labels at once, because it has at most one. */
function restoreLabels(node: CastleNode, ofUser: readonly unknown[]): readonly MachinePatch[] {
  const ofLabels = ofUser.filter((patch) => JSON.stringify(patch).includes("nodeLabels"));
  const kept = Object.entries(node.labels).filter(
    ([key]) => canTalosSetLabel(node, key) && !mentionsKey(ofLabels, key),
  );
  return ofLabels.length === 0 || kept.length === 0
    ? []
    : [nestAt("machine.nodeLabels", Object.fromEntries(kept))];
}

/** In a mapping, or at the end of a JSON pointer. */
function mentionsKey(patches: readonly unknown[], key: string): boolean {
  const text = JSON.stringify(patches);
  return text.includes(`"${key}":`) || text.includes(`/${key.replace("/", "~1")}"`);
}

/** A container has the host's clock. */
function time(castle: Castle, node: CastleNode, { timeServer }: NodeEnvironment): MachinePatch {
  const { ntp } = castle.network;
  if (ntp.length > 0) return { time: { servers: ntp } };
  if (isContainer(castle, node)) return { time: { disabled: true } };
  return timeServer === undefined ? {} : { time: { servers: [timeServer] } };
}

function mirrors(environment: NodeEnvironment): MachinePatch {
  return Object.fromEntries(
    Object.entries(environment.mirrors)
      .sort(([left], [right]) => (left < right ? -1 : 1))
      .map(([host, endpoints]) => [host, { endpoints }]),
  );
}

/** The defaults are percentages, and 15% of the disk that all containers share may exceed its free space. */
const CONTAINER_EVICTION = {
  "imagefs.available": "512Mi",
  "memory.available": "64Mi",
  "nodefs.available": "512Mi",
  "nodefs.inodesFree": "1%",
};

function kubelet(castle: Castle, node: CastleNode): MachinePatch {
  const { taints } = node;
  return {
    // By default, the kubelet polls for static pods every 20 s, so a poll just before etcd is up wastes the whole
    // interval.
    httpCheckFrequency: "1s",
    // Not machine.nodeTaints: Kubernetes lets a worker set its taints only when it registers.
    ...(taints.length === 0 ? {} : { registerWithTaints: taints }),
    ...(isContainer(castle, node)
      ? {
          evictionHard: CONTAINER_EVICTION,
          imageGCHighThresholdPercent: 100,
          // From Kubernetes 1.35 on, kubelets refuse hosts with cgroup v1 otherwise.
          failCgroupV1: false,
        }
      : {}),
  };
}

function cluster(castle: Castle, node: CastleNode, environment: NodeEnvironment): MachinePatch {
  const { etcd, components } = monitoringArgs(castle, node);
  return {
    discovery: discovery(castle.talos.discovery ?? environment.discovery),
    ...(node.role === "controlplane"
      ? {
          // Only the node's own address and the VIP, so scaling the control planes does not restart the existing ones.
          apiServer: { certSANs: [LOOPBACK, node.address], extraArgs: stopArgs },
          controllerManager: { extraArgs: { ...startArgs, ...paceArgs, ...components } },
          etcd: { advertisedSubnets: [ownSubnet(node)], ...(etcd === undefined ? {} : { extraArgs: etcd }) },
          scheduler: { extraArgs: { ...startArgs, ...components } },
          ...(node.workloads ? { allowSchedulingOnControlPlanes: true } : {}),
          ...(castle.network.cni === "flannel" ? {} : { network: { cni: { name: "none" } } }),
          ...(castle.network.kubeProxy ? {} : { proxy: { disabled: true } }),
        }
      : {}),
  };
}

/**
 * Both start before the API is up. They would query it for ten seconds for the client CA of their own ports and then
 * exit. The kubelet restarts them only after 10, 20 and 40 s, and until then no node certificate is signed. So they
 * skip the lookup: client certificates do not work on those ports, but tokens do. As with kubeadm, they use the local
 * API server, because KubePrism takes up to 20 s to detect it.
 */
const startArgs = { "authentication-skip-lookup": "true", master: OWN_API_SERVER };

/**
 * At startup, the controller manager creates an account and a token per controller. That is about 200 requests, at a
 * default limit of 20 per second.
 */
const paceArgs = { "kube-api-burst": "200", "kube-api-qps": "100" };

/**
 * Makes a stopping API server close its watches. Otherwise, it waits for clients until the kubelet kills it after 30 s.
 */
const stopArgs = { "shutdown-watch-termination-grace-period": "10s" };

/** The Kubernetes registry of members is off: it no longer works with Kubernetes 1.32 and newer. */
function discovery(service: string | undefined): MachinePatch {
  if (service === "off") return { enabled: false };
  return {
    enabled: true,
    registries: {
      kubernetes: { disabled: true },
      service: service === undefined ? { disabled: false } : { disabled: false, endpoint: service },
    },
  };
}
