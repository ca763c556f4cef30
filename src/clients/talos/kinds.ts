import { z } from "zod";

// The resources of Talos v1.11 that castle reads, with namespace and type as `talosctl get` knows them.

const STAGES = [
  "unknown",
  "booting",
  "installing",
  "maintenance",
  "running",
  "rebooting",
  "shutting down",
  "resetting",
  "upgrading",
] as const;

export type MachineStage = (typeof STAGES)[number];

export interface TalosKind<Fields extends z.ZodRawShape> {
  readonly namespace: string;
  readonly type: string;
  readonly spec: z.ZodObject<z.util.Writeable<Fields>>;
}

export function defineKind<Fields extends z.ZodRawShape>(
  namespace: string,
  type: string,
  fields: Fields,
): TalosKind<Fields> {
  return { namespace, type, spec: z.object(fields) };
}

/** Talos writes null for an empty list. */
function listOf<Fields extends z.ZodRawShape>(fields: Fields) {
  return z
    .array(z.object(fields))
    .nullish()
    .transform((items) => items ?? []);
}

/** One per node, with the id `machine`. */
export const machineStatuses = defineKind("runtime", "MachineStatuses.runtime.talos.dev", {
  stage: z.enum(STAGES),
  status: z.object({
    ready: z.boolean(),
    unmetConditions: listOf({ name: z.string(), reason: z.string() }),
  }),
});

/** What discovery knows of the cluster's nodes; the id is the host name. */
export const members = defineKind("cluster", "Members.cluster.talos.dev", {
  nodeId: z.string(),
  hostname: z.string(),
  machineType: z.string(),
  addresses: z.array(z.string()),
});

/** A node's host name. Each node has one, with the id `hostname`. */
export const hostnames = defineKind("network", "HostnameStatuses.net.talos.dev", { hostname: z.string() });

/** The addresses that a node holds now, the VIP among them; the id is LINK/ADDRESS/PREFIX. */
export const addressStatuses = defineKind("network", "AddressStatuses.net.talos.dev", {
  address: z.string(),
  linkName: z.string(),
});

/** Whether KubePrism, the node's local API load balancer, has found a healthy API server. */
export const kubePrismStatuses = defineKind("k8s", "KubePrismStatuses.kubernetes.talos.dev", {
  host: z.string(),
  healthy: z.boolean(),
});

/** Talos warnings; the id is the warning's name. */
export const diagnostics = defineKind("runtime", "Diagnostics.runtime.talos.dev", { message: z.string() });

/** The kubelet's status of static pods; the id is NAMESPACE/NAME. */
export const staticPodStatuses = defineKind("k8s", "StaticPodStatuses.kubernetes.talos.dev", {
  conditions: listOf({ type: z.string(), status: z.string() }),
});

/** One per node, with the id `node`. */
export const timeStatuses = defineKind("v1alpha1", "TimeStatuses.v1alpha1.talos.dev", {
  synced: z.boolean(),
  syncDisabled: z.boolean(),
});

/** A node's volumes, by their labels; a folder of another volume has neither a size in bytes nor a device. */
export const volumeStatuses = defineKind("runtime", "VolumeStatuses.block.talos.dev", {
  type: z.string().optional(),
  size: z.number().optional(),
  location: z.string().optional(),
  errorMessage: z.string().optional(),
});

/** What Talos has recognized on each disk and partition; the id is the kernel's name. */
export const discoveredVolumes = defineKind("runtime", "DiscoveredVolumes.block.talos.dev", {
  /** The id of a partition's disk. */
  parent: z.string().optional(),
  /** The file system or partition table. */
  name: z.string().optional(),
  label: z.coerce.string().optional(),
  partition_label: z.coerce.string().optional(),
  size: z.number().optional(),
});

/** The id is the kernel's name, such as sda. */
export const blockDisks = defineKind("runtime", "Disks.block.talos.dev", {
  size: z.number(),
  readonly: z.boolean().default(false),
  cdrom: z.boolean().default(false),
  model: z.coerce.string().optional(),
  serial: z.coerce.string().optional(),
  wwid: z.string().optional(),
  transport: z.string().optional(),
  symlinks: z.array(z.string()).default([]),
});

/** The disk with the META partition. A machine without it is not installed. */
export const systemDisks = defineKind("runtime", "SystemDisks.block.talos.dev", { diskID: z.string() });

/** The id is the link's name. A physical card has no `kind`. */
export const networkLinks = defineKind("network", "LinkStatuses.net.talos.dev", {
  hardwareAddr: z.string().default(""),
  permanentAddr: z.string().optional(),
  kind: z.string().default(""),
  type: z.string().default("ether"),
  altNames: z.array(z.string()).default([]),
  index: z.number().optional(),
  /** The parent of a VLAN. */
  linkIndex: z.number().optional(),
  masterIndex: z.number().optional(),
  linkState: z.boolean().optional(),
  driver: z.coerce.string().optional(),
  busPath: z.coerce.string().optional(),
  pciID: z.coerce.string().optional(),
});

/** The keys in the META partition; the id is the key, such as 0x0a. */
export const metaKeys = defineKind("runtime", "MetaKeys.runtime.talos.dev", { value: z.string() });

/** One per node, with the id `securitystate`. */
export const firmwareStates = defineKind("runtime", "SecurityStates.talos.dev", { secureBoot: z.boolean() });

/** The version of the certificates that Talos has written for the control plane's static pods. */
export const secretStatuses = defineKind("controlplane", "SecretStatuses.kubernetes.talos.dev", {
  version: z.coerce.string(),
});
