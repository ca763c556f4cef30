import { isUsable, parseAddress, parseCidr } from "./address.ts";
import type { Castle, CastleNode, UserPatch } from "./castle.ts";
import { getAt, getList, getMapping, isDeletion } from "./config-tree.ts";
import { choosesKubeletAddress, KUBELET_SUBNETS } from "./patched-subnets.ts";
import { canTalosSetLabel } from "./node-labels.ts";
import { listUserPatches, translatePatch } from "./patch-translation.ts";
import { formatOrigin, isJsonPatch } from "./user-patches.ts";
import type { SpecWarning } from "./warnings.ts";
import { STORAGE_WWN, SYSTEM_DISK_LINK } from "./identity.ts";
import { isContainer } from "./driver.ts";
import { minorOf } from "./versions.ts";
import { OTHER_DISK, parseVolumeSize } from "./volume-documents.ts";

interface Rule {
  readonly id: string;
  readonly hint: string;
  /** Returns the message, which must not quote the patch's values. */
  readonly check: (patch: unknown, node: CastleNode, castle: Castle) => string | false;
}

/** Images since this Talos have an EFI partition, which a BIOS machine deletes on its first boot. */
const DUAL_BOOT_MINOR = 10;
/** What STATE leaves of that partition. */
const BOOT_GAP_BYTES = 2001 * 1024 ** 2;
const FIRST_CARD = /^(eth0|ens18|enp\ds18)$/;
const COMPONENTS = [
  "machine.kubelet",
  "cluster.apiServer",
  "cluster.controllerManager",
  "cluster.proxy",
  "cluster.scheduler",
];

const RULES: readonly Rule[] = [
  {
    id: "kernel-args-ignored",
    hint: "move the arguments to talos.kernelArgs, which builds them into the image on Proxmox",
    check: (patch, node, castle) =>
      node.metal === undefined &&
      getList(patch, "machine.install.extraKernelArgs").length > 0 &&
      `machine.install.extraKernelArgs has no effect ${
        isContainer(castle, node)
          ? "in a lab's containers, which share the host's kernel"
          : "on an imported image: only the Talos installer reads it, and castle up does not run the installer"
      }`,
  },
  {
    id: "install-disk-ignored",
    hint: "remove it",
    check: (patch, node, castle) =>
      !isContainer(castle, node) &&
      (getAt(patch, "kind") === "UnattendedInstallConfig" ||
        getAt(patch, "machine.install.diskSelector") !== undefined ||
        (getAt(patch, "machine.install.disk") ?? SYSTEM_DISK_LINK) !== SYSTEM_DISK_LINK) &&
      (node.metal === undefined
        ? node.disks.length + Number(node.storage !== undefined) > 0 &&
          `the install disk could be a data disk of ${node.name}, so castle replaces it with the system disk`
        : `castle installs Talos only on the disk that metal.disk selects for ${node.name}`),
  },
  {
    id: "volume-not-encrypted",
    hint: "add encryption to this document before the volume is created",
    check: (patch, node, castle) =>
      castle.disks?.encryption !== undefined &&
      !isContainer(castle, node) &&
      ["UserVolumeConfig", "RawVolumeConfig", "SwapVolumeConfig"].includes(String(getAt(patch, "kind"))) &&
      getAt(patch, "provisioning") !== undefined &&
      getAt(patch, "encryption") === undefined &&
      "disks.encryption covers the system's volumes and the disk of storage, but not this volume",
  },
  {
    id: "volume-without-disk",
    hint: "add disks: [{ size: 100GiB }] to the node's pool or to nodes.overrides",
    check: (patch, { name, metal, disks, pci, usb }) =>
      // castle.yaml does not list the disks of a physical machine.
      metal === undefined &&
      disks.length + pci.length + usb.length === 0 &&
      (getList(patch, "machine.disks").length > 0 ||
        getAt(patch, "volumeType") === "disk" ||
        (String(getAt(patch, "kind")).endsWith("VolumeConfig") &&
          OTHER_DISK.test(String(getAt(patch, "provisioning.diskSelector.match"))))) &&
      `the volume needs a disk besides the system disk, and ${name} has no second disk`,
  },
  {
    id: "volume-takes-data-disk",
    hint: `add to its diskSelector: && disk.wwid != "naa.${STORAGE_WWN}"`,
    check: (patch, { name, storage }) => {
      const match = getAt(patch, "provisioning.diskSelector.match");
      return (
        storage !== undefined &&
        String(getAt(patch, "kind")).endsWith("VolumeConfig") &&
        typeof match === "string" &&
        !/^system_disk|wwid|serial|symlinks|nvme|usb/.test(match) &&
        `the volume could take the data disk of ${name}`
      );
    },
  },
  {
    id: "volume-breaks-boot",
    hint: 'before the volume is created, set minSize and maxSize to 2GiB or more, or select another disk; if it exists, see "Small partitions" in docs/reference/proxmox.md',
    check: (patch, node, castle) =>
      !isContainer(castle, node) &&
      // The installer partitions a physical machine's disk, and leaves no gap.
      node.metal === undefined &&
      node.firmware !== "uefi" &&
      minorOf(castle.talos.version) >= DUAL_BOOT_MINOR &&
      fitsBeforeBoot(patch) &&
      `a partition below 2GiB on the system disk can stop ${node.name} at the GRUB prompt the next time it is powered on`,
  },
  {
    id: "patch-adds-address",
    hint: "to change a node's address, set from or addresses of its pool; for another card, use nics",
    check: (patch, node, castle) =>
      listLinks(patch).some(
        (link) =>
          getList(link, "addresses").some((entry) =>
            isOtherInLan(castle, getAt(entry, "address") ?? entry, node.address),
          ) ||
          ((getAt(link, "dhcp") === true || getAt(link, "kind") === "DHCPv4Config") &&
            mayBeFirstCard(link, node)),
      ) && `${node.name} gets a second address and keeps ${node.address}, which castle uses`,
  },
  {
    id: "patch-adds-gateway",
    hint: "set network.gateway, or give the route a metric",
    check: (patch, _, castle) =>
      listLinks(patch)
        .flatMap((link) => getList(link, "routes"))
        .some(
          (route) =>
            (getAt(route, "network") ?? getAt(route, "destination") ?? "0.0.0.0/0") === "0.0.0.0/0" &&
            (getAt(route, "metric") ?? getAt(route, "table")) === undefined &&
            isOtherInLan(castle, getAt(route, "gateway"), castle.network.gateway),
        ) && `the default route competes with the one through ${castle.network.gateway}`,
  },
  {
    id: "patch-adds-vip",
    hint: "set network.vip to choose the address of the Kubernetes API",
    check: (patch, _, castle) =>
      listLinks(patch).some((link) =>
        isOtherInLan(
          castle,
          getAt(link, getAt(link, "kind") === "Layer2VIPConfig" ? "name" : "vip.ip"),
          castle.network.vip,
        ),
      ) && "this VIP is an additional one, which castle and the nodes do not use",
  },
  {
    id: "patch-adds-etcd-subnet",
    hint: "remove it: nodes.controlPlanes.from or addresses sets etcd's addresses",
    check: (patch) =>
      getList(patch, "cluster.etcd.advertisedSubnets").length > 0 &&
      "cluster.etcd.advertisedSubnets is added to the node's own address, which castle uses to identify members",
  },
  {
    id: "patch-adds-kubelet-subnet",
    hint: "include the node's own network, or add a card in that subnet with nics",
    check: (patch, node) =>
      getList(patch, KUBELET_SUBNETS).length > 0 &&
      !choosesKubeletAddress(patch, node) &&
      `validSubnets has no address of ${node.name} in castle.yaml, so the kubelet also keeps ${node.address}`,
  },
  {
    id: "patch-moves-kubeprism",
    hint: "remove it, or set k8sServiceHost and k8sServicePort in network.cilium.values",
    check: (patch, _, { network }) => {
      const { enabled = true, port = 7445 } = getMapping(patch, "machine.features.kubePrism");
      return (
        network.cni === "cilium" &&
        (enabled !== true || port !== 7445) &&
        "by default, Cilium reaches the Kubernetes API through KubePrism on port 7445"
      );
    },
  },
  {
    id: "patch-pins-installer",
    hint: "set talos.version, talos.extensions and talos.kernelArgs instead",
    check: (patch, node) =>
      node.metal === undefined &&
      typeof getAt(patch, "machine.install.image") === "string" &&
      "the installer image is used only for upgrades: new machines start from castle's image",
  },
  {
    id: "patch-pins-version",
    hint: "set kubernetes.version, and run castle upgrade",
    check: (patch, _, { kubernetes: { version } }) =>
      COMPONENTS.map((path) => getAt(patch, `${path}.image`)).some(
        (image) => typeof image === "string" && !image.includes(`:${version}`),
      ) &&
      `the image does not match Kubernetes ${version}, and castle up does not change the version of a running node`,
  },
  {
    id: "patch-restricted-on-worker",
    hint: "use the keys labels and taints of the node's pool",
    check: (patch, node) =>
      node.role === "worker" &&
      (listSetKeys(patch, "machine.nodeTaints").length > 0 ||
        listSetKeys(patch, "machine.nodeLabels").some((key) => !canTalosSetLabel(node, key))) &&
      `Kubernetes does not let a worker such as ${node.name} change its own taints or reserved labels`,
  },
];

/** Patches that Talos accepts, but that do not have the effect that they suggest. The first of each sort. */
export function findPatchWarnings(castle: Castle): readonly SpecWarning[] {
  // The rules describe the machines that castle creates.
  const patches = castle.nodes
    .filter(({ adopted }) => adopted === undefined)
    .flatMap((node) =>
      listUserPatches(castle, node).flatMap(({ content, origin }) =>
        listSettings(content).map((patch) => ({ node, patch, origin })),
      ),
    );
  return RULES.flatMap(({ id, hint, check }) => {
    for (const { node, patch, origin } of patches) {
      const message = check(patch, node, castle);
      if (message === false) continue;
      return [{ id, message: `${formatOrigin(origin)}: ${message}`, hint }];
    }
    return [];
  });
}

/** What a patch of any form sets, as strategic merge patches. */
function listSettings(content: UserPatch["content"]): readonly unknown[] {
  if (!isJsonPatch(content)) return translatePatch(content);
  return content.flatMap((operation) => {
    if (operation.op !== "add" && operation.op !== "replace") return [];
    return operation.path
      .split("/")
      .slice(1)
      .reduceRight(
        (value, key) => (/^(-|\d+)$/.test(key) ? [value] : { [key.replaceAll("~1", "/")]: value }),
        operation.value,
      );
  });
}

/**
 * A partition in the gap before BOOT changes that partition's number, which GRUB has stored. System volumes take their
 * maxSize. The others take the gap if EPHEMERAL has filled the disk.
 */
function fitsBeforeBoot(patch: unknown): boolean {
  const kind = String(getAt(patch, "kind"));
  const { diskSelector, minSize = 0, maxSize } = getMapping(patch, "provisioning");
  const match = getAt(diskSelector, "match") ?? (kind === "VolumeConfig" && "system_disk");
  const isOnSystemDisk = typeof match === "string" && /^(?:system_disk|true)\s*(?:$|&&)/.test(match);
  if (!kind.endsWith("VolumeConfig") || !isOnSystemDisk) return false;
  return parseVolumeSize(kind === "VolumeConfig" ? maxSize : minSize) <= BOOT_GAP_BYTES;
}

function listSetKeys(patch: unknown, path: string): readonly string[] {
  return Object.entries(getMapping(patch, path)).flatMap(([key, value]) =>
    key === "$patch" || isDeletion(value) ? [] : [key],
  );
}

/** A link document has the same keys as an entry of machine.network.interfaces, as far as they matter here. */
function listLinks(patch: unknown): readonly unknown[] {
  return [patch, ...getList(patch, "machine.network.interfaces")].filter((link) => !isDeletion(link));
}

function mayBeFirstCard(link: unknown, { mac }: CastleNode): boolean {
  const name = getAt(link, "interface") ?? getAt(link, "name");
  if (typeof name === "string") return FIRST_CARD.test(name);
  const selected = getAt(link, "deviceSelector.hardwareAddr") ?? getAt(link, "deviceSelector.permanentAddr");
  return typeof selected !== "string" || mac.toLowerCase().startsWith(selected.replace(/\*.*/, ""));
}

function isOtherInLan({ network }: Castle, value: unknown, own: string | undefined): boolean {
  const text = String(value).replace(/\/.*/, "");
  const [lan, address] = [parseCidr(network.cidr), parseAddress(text)];
  return text !== own && lan !== undefined && address !== undefined && isUsable(lan, address);
}
