import { z } from "zod";
import type { Role } from "./castle.ts";
import { DEFAULT_SIZE, LAB_COUNT, type NodeSize } from "./defaults.ts";
import { labels, taints } from "./labels.ts";
import { metalSection } from "./metal.ts";
import { proxmoxOptions } from "./proxmox-options.ts";
import { deviceKeys, macAddress } from "./schema-devices.ts";
import { hostLabel } from "./schema-hypervisor.ts";
import {
  address,
  label,
  labelPattern,
  list,
  listUpTo,
  section,
  size,
  text,
  wholeNumber,
  yesOrNo,
} from "./schema-parts.ts";
import { patches } from "./user-patches.ts";

const MAX_WORKERS = 800;

export const extensionName = text(
  /^[a-z0-9][-a-z0-9]*\/[a-z0-9][-a-z0-9]*$/,
  "the name of an official extension without a tag, such as siderolabs/qemu-guest-agent",
);

const name = text(
  labelPattern,
  "at most 63 lower-case letters, digits and dashes, with no dash at either end",
);

const hostname = text(
  new RegExp(`^(?=.{1,253}$)${label}(?:\\.${label})*$`),
  "at most 63 lower-case letters, digits and dashes, with no dash at either end, and optionally a domain",
);

/** What a pool sets for all its nodes, and an override for one. */
function buildNodeKeys(role?: Role) {
  const formatDefault = (key: keyof NodeSize) =>
    role === undefined
      ? "Default: the pool's."
      : `Default: ${DEFAULT_SIZE.lab[role][key]} in a lab, ${DEFAULT_SIZE.proxmox[role][key]} on Proxmox.`;
  return {
    cores: wholeNumber(1, 512, "the number of cores").describe(
      `The CPU cores of each node. ${formatDefault("cores")}`,
    ),
    memory: size.describe(`The memory of each node, in MiB, GiB or TiB. ${formatDefault("memory")}`),
    disk: size.describe(`The system disk of each node, in whole GiB. ${formatDefault("disk")}`),
    host: hostLabel.describe("The Proxmox node to run on. Default: round-robin across all hosts."),
    ...deviceKeys,
    metal: metalSection.describe(
      "Use physical machines, which you boot into Talos maintenance mode at their addresses. An override adds to the pool's settings.",
    ),
    proxmox: proxmoxOptions.describe(
      "Further options of the machine by their Proxmox names, such as { scsihw: virtio-scsi-single, scsi0: { iothread: 1 } }.",
    ),
    labels: labels.describe("Kubernetes labels, in addition to the topology labels."),
    taints: taints.describe('Kubernetes taints, such as ["pool=db:NoSchedule"].'),
    extensions: listUpTo(100, extensionName, "names of official system extensions").describe(
      "System extensions in addition to `talos.extensions`.",
    ),
    patches: patches.describe("Machine config patches, applied after `talos.patches`."),
  };
}

function buildPoolKeys(role: Role, lab: { readonly count: number; readonly from: string }) {
  const count =
    role === "worker"
      ? wholeNumber(0, MAX_WORKERS, "the number of workers")
      : wholeNumber(1, 7, "an odd number of control planes");
  return {
    count: count.describe(
      `The number of nodes, with consecutive addresses. Default: the number of \`names\`, or ${lab.count} in a lab.`,
    ),
    from: address.describe(
      `The first node's address; the other nodes get consecutive addresses. Lab default: ${lab.from}.`,
    ),
    addresses: list(address, "a list of IPv4 addresses")
      .max(MAX_WORKERS, { error: `at most ${MAX_WORKERS} addresses` })
      .describe("One address for each node, instead of `count` and `from`."),
    names: listUpTo(MAX_WORKERS, hostname, "node names").describe(
      "The nodes' names, in order; spare names are used when the pool grows. A domain is only part of the host name. Default: CASTLE-cp-N, CASTLE-worker-N or CASTLE-POOL-N.",
    ),
    hosts: list(hostLabel, "a list of Proxmox node names").describe(
      "The Proxmox nodes to place the machines on, round-robin, instead of `host`.",
    ),
    ...buildNodeKeys(role),
  };
}

const pool = section({
  ...buildPoolKeys("worker", { count: 1, from: "derived from the pool's name" }),
  vmIds: section({
    from: wholeNumber(100, 999_998_000, "the first node's VM ID").describe(
      "The first node's VM ID. Default: derived from the names of the cluster and the pool.",
    ),
  }).describe("The machines' ids in Proxmox."),
}).partial();

const override = section({
  ...buildNodeKeys(),
  vmid: wholeNumber(100, 999_999_999, "a VM ID").describe(
    "The VM ID. Default: the next one in the node's pool.",
  ),
  mac: macAddress.describe(
    "The first card's MAC address. Default: derived from the node's name; on a physical machine, that of the card with the node's address.",
  ),
}).partial();

export const nodesSection = section({
  controlPlanes: section({
    ...buildPoolKeys("controlplane", { count: LAB_COUNT.controlplane, from: ".211" }),
    workloads: yesOrNo.describe(
      "Run pods on the control planes. In a lab they then default to 4GiB and no workers. Default: false.",
    ),
  })
    .partial()
    .describe(
      "The control plane nodes. They run etcd, so their number should be odd; three tolerate the loss of one.",
    ),
  workers: section(
    buildPoolKeys("worker", { count: LAB_COUNT.worker, from: ".214, or after the control planes" }),
  )
    .partial()
    .describe("The nodes that run your pods. Default: two in a lab, none on Proxmox."),
  pools: z
    .record(name, pool, { error: "a mapping from pool name to its settings" })
    .describe("Additional groups of workers, by name."),
  overrides: z
    .record(z.string(), override, { error: "a mapping from node name to its settings" })
    .describe(
      "Settings for individual nodes, by node name. Labels, extensions and patches are added to the pool's; other keys replace the pool's.",
    ),
  patches: z
    .record(z.string(), patches, { error: "a mapping from node name to its list of patches" })
    .describe("Patches for individual nodes, by node name, for example fortress-worker-1."),
}).partial();

export type PoolSpec = z.infer<typeof pool>;
export type NodeSpec = z.infer<typeof override>;
