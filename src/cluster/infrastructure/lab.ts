import { NAME_UPDATES_PORT } from "../../lab/lan/zone.ts";
import { selectProviders } from "../../clients/machines/providers.ts";
import type { StoreImage } from "../../parts/store.ts";
import { API_PORT, controlPlanes, listApiAddresses } from "../../spec/control-planes.ts";
import type { RunningLab } from "../../lab/daemon/launch.ts";
import { dialLan, findHoldersOnLan } from "../../lab/lan/dial.ts";
import type { Castle } from "../../spec/castle.ts";
import { listContainers, listLabVms } from "../../spec/driver.ts";
import type { LabHypervisor } from "../../spec/hypervisor.ts";
import { Secret } from "../../support/secret.ts";
import { labEnvironment } from "../../clients/talos/node-environment.ts";
import { type Infrastructure, type PlatformEndpoints, repositoryFromSpec } from "./infrastructure.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { VmImages } from "../../parts/vm-images.ts";

/** Parts on this machine that the lab needs to change a cluster rather than just inspect it. */
export interface LabInfrastructureParts {
  /** Resolved together with the platform, because other commands do not need them. */
  readonly platform?: () => Promise<LabPlatformParts>;
  /** For the cluster's versions and nodes, which an upgrade or `scale` changes. */
  readonly vmImages?: (castle: Castle) => Promise<VmImages>;
  /** Resolved when a claim is first copied, because a cluster without claims does not need them. */
  readonly moverImages?: () => Promise<readonly StoreImage[]>;
}

/** The infrastructure of a cluster in a running lab. */
export function createLabInfrastructure(
  castle: Castle,
  hypervisor: LabHypervisor,
  lab: RunningLab,
  parts: LabInfrastructureParts = {},
): Infrastructure {
  const { platform, vmImages, moverImages } = parts;
  const { descriptor, control } = lab;
  const planes = controlPlanes(castle);
  const reach = (address: string, port: number) =>
    control.call("forward", { name: `${address}:${port}`, targets: [{ address, port }] });
  return {
    provider: selectProviders({
      endpoint: descriptor.api.endpoint,
      token: new Secret(descriptor.api.token),
      trust: { kind: "certificate", pem: descriptor.api.certificate },
      hosts: hypervisor.hosts,
      datastore: hypervisor.datastore,
      imageDatastore: hypervisor.imageDatastore,
      bridge: hypervisor.bridge,
    }),
    lab: control,
    nodes: labEnvironment({ registry: descriptor.lan.registry, discovery: descriptor.lan.discovery }),
    reach,
    dial: (address, port, signal) => dialLan(descriptor.lan.socket, address, port, { signal }),
    holders: (addresses, signal) => findHoldersOnLan(descriptor.lan.socket, addresses, { signal }),
    ...(descriptor.lan.acme === undefined ? {} : { roots: descriptor.lan.acme.roots }),
    api: () =>
      Promise.all([
        control.call("forward", {
          name: `${castle.name}-api`,
          targets: listApiAddresses(castle).map((address) => ({
            address,
            port: API_PORT,
          })),
        }),
        ...planes.map(({ address }) => reach(address, API_PORT)),
      ]),
    probes: "by ARP, from the lab's network",
    occupant: async (address) => {
      const { present, mac } = await control.call("probe", { address });
      return present ? (mac ?? "a machine without a known MAC") : undefined;
    },
    announce: async (names) => {
      await control.call("hosts", { records: { ...names } });
    },
    platform: async () => startLabPlatform(castle, lab, await platform?.()),
    siteUrls: async (sites, ingress) => {
      if (ingress === undefined || sites.length === 0) return [];
      const secure = castle.ingress?.tls !== undefined;
      const routes = sites.map(({ name, host }) => ({ name, host, address: ingress, secure }));
      const { port } = await control.call("sites", { sites: routes });
      return sites.map(({ name }) => `http://${name}.localhost:${port}/`);
    },
    of: (edited) => createLabInfrastructure(edited, hypervisor, lab, parts),
    provideImages: async () => {
      if (vmImages === undefined || listLabVms(castle).length === 0) return;
      const { disks, installers } = await vmImages(castle);
      await control.call("images", { images: [...installers] });
      await control.call("disks", { disks: [...disks] });
    },
    provideMoverImage: async () => {
      const images = (await moverImages?.()) ?? [];
      if (images.length > 0) await control.call("images", { images: [...images] });
    },
  };
}

/** What a lab needs for a platform, besides what every lab has. */
export interface LabPlatformParts {
  readonly images: readonly StoreImage[];
  /** Path of the ACME server's program. */
  readonly pebble: string;
}

/**
 * Starts the lab's Git repository, registry and ACME server.
 * @param parts undefined: nothing is started, and a service that does not run yet is an error
 * @throws CastleError lifecycle/not-raised
 */
export async function startLabPlatform(
  { name, network, gitops, ingress }: Castle,
  { control }: RunningLab,
  parts: LabPlatformParts | undefined,
): Promise<PlatformEndpoints> {
  const configured = gitops?.repository;
  const wantsGit = configured === undefined;
  const issuers =
    ingress?.tls === undefined ? [] : [ingress.tls, ...Object.values(ingress.tls.issuers ?? {})];
  const wantsAcme = issuers.some(({ acme }) => !acme.startsWith("http"));
  const [services, registry] = await Promise.all([
    control.call(
      "services",
      parts === undefined ? {} : { git: wantsGit, acme: wantsAcme, pebble: parts.pebble },
    ),
    control.call("forward", {
      name: "registry",
      targets: [{ address: network.gateway, port: REGISTRY_PORT }],
    }),
    parts === undefined ? undefined : control.call("images", { images: [...parts.images] }),
  ]);
  const { git, acme } = services;
  if ((wantsGit && git === undefined) || (wantsAcme && acme === undefined)) {
    throw new CastleError("lifecycle/not-raised", {
      message: `The lab of cluster ${name} does not serve ${wantsGit && git === undefined ? "a Git repository" : "certificates"} yet`,
      hint: "castle up",
    });
  }
  const addRoots = async (roots: string) =>
    (await control.call("services", { acme: true, roots })).acme?.roots ?? roots;
  return {
    repository:
      configured === undefined
        ? { inside: `${git?.inside}/${name}.git`, outside: `${git?.outside}/${name}.git` }
        : repositoryFromSpec(gitops),
    ...(git === undefined || !wantsGit
      ? {}
      : { login: { username: git.username, token: new Secret(git.token) } }),
    registry,
    ...(acme === undefined || !wantsAcme
      ? {}
      : { acme: { ...acme, addRoots, nameServer: `${network.gateway}:${NAME_UPDATES_PORT}` } }),
  };
}

/** The lab's registry listens on this port of the gateway, regardless of the host in an image reference. */
export const REGISTRY_PORT = 5000;

/** The aspects of Proxmox that this cluster's lab only simulates, and therefore does not test. */
export function listLabDifferences(castle: Castle): readonly string[] {
  return [
    ...LAB_DIFFERENCES,
    ...(listLabVms(castle).length > 0 ? VM_DIFFERENCES : []),
    ...(listContainers(castle).length > 0 ? CONTAINER_DIFFERENCES : []),
  ];
}

const LAB_DIFFERENCES = [
  "all hosts are the same machine, so a host failure does not behave as it would on real hardware",
  "an S3 server on this machine's loopback is relayed to pods at the gateway's address",
  "every datastore, bridge and mapping exists; additional network cards reach others on the same bridge and VLAN, with no DHCP server or router",
  "container images come from a registry on the lab's network, built from the projects' own modules rather than pulled",
  "Talos, Kubernetes, flannel, Flux, Traefik and Prometheus are built without code that a lab never uses, such as cloud provider clients",
  "the GitOps repository is on the lab's own Git server unless castle.yaml specifies another",
  "certificates come from the lab's own ACME server and root CA, even if castle.yaml specifies Let's Encrypt",
  "time comes from the host; DNS and the discovery service are provided by the lab",
];

const VM_DIFFERENCES = [
  "virtual machines get no PCI or USB devices, and disks grow or are attached only while they are off",
  "a Talos image that castle built has Debian's kernel and tools, its own signing keys, and no SELinux",
];

const CONTAINER_DIFFERENCES = [
  "containers share the host's kernel and have no firmware, boot loader or Talos installer",
  "containers boot from the lab's parts, not from a Talos disk image",
  "their system disks are folders: no partitions, no encryption, and the configured size is not enforced",
  "their data disks are sparse ext4 files that the hypervisor formats, grows and mounts: no Talos user volume, no encryption, and a power cut loses no cached writes",
  "other disks, PCI and USB devices, CPU type and machine type are stored in the configuration but not applied to a container",
  "cores are a CPU quota and memory is a limit: a container sees all of the host's cores and memory",
  "the hypervisor assigns addresses to a container's network cards, whereas virtual machines read them from cloud-init",
  "the hypervisor wipes a container after a Talos reset, because container mode does not; it cannot detect whether the reset requested a reboot",
  "container mode rejects reboots through the Talos API, so castle power-cycles the machine instead",
  "Talos does not upgrade itself in a container: the hypervisor starts the machine with the root file system of the new version, and with the old one again if the first start fails",
  "containers share one read-only, unpacked copy of the Talos and Kubernetes images, and pull only other images",
  "containerd collects container metrics at most every 15 s, because all nodes share the same processors",
  "for the same reason, Talos and Kubernetes use few threads and trade memory for CPU time, and timers may be 2 ms late",
  "the kubelet's eviction thresholds are absolute sizes, because all containers share one disk",
];
