import { z } from "zod";
import type { Kind } from "./resources.ts";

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

const UnmetCondition = z.object({ name: z.string(), reason: z.string() });

/** One per node, with the id `machine`. */
export const machineStatuses: Kind<{
  stage: MachineStage;
  status: { ready: boolean; unmetConditions: { name: string; reason: string }[] };
}> = {
  namespace: "runtime",
  type: "MachineStatuses.runtime.talos.dev",
  spec: z.object({
    stage: z.enum(STAGES),
    status: z.object({
      ready: z.boolean(),
      unmetConditions: z
        .array(UnmetCondition)
        .nullish()
        .transform((conditions) => conditions ?? []),
    }),
  }),
};

/** What discovery knows of the cluster's nodes; the id is the host name. */
export const members: Kind<{ nodeId: string; hostname: string; machineType: string; addresses: string[] }> = {
  namespace: "cluster",
  type: "Members.cluster.talos.dev",
  spec: z.object({
    nodeId: z.string(),
    hostname: z.string(),
    machineType: z.string(),
    addresses: z.array(z.string()),
  }),
};

/** A node's host name. Each node has one, with the id `hostname`. */
export const hostnames: Kind<{ hostname: string }> = {
  namespace: "network",
  type: "HostnameStatuses.net.talos.dev",
  spec: z.object({ hostname: z.string() }),
};

/** The addresses that a node holds now, the VIP among them; the id is LINK/ADDRESS/PREFIX. */
export const addressStatuses: Kind<{ address: string; linkName: string }> = {
  namespace: "network",
  type: "AddressStatuses.net.talos.dev",
  spec: z.object({ address: z.string(), linkName: z.string() }),
};

/** Whether KubePrism, the node's local API load balancer, has found a healthy API server. */
export const kubePrismStatuses: Kind<{ host: string; healthy: boolean }> = {
  namespace: "k8s",
  type: "KubePrismStatuses.kubernetes.talos.dev",
  spec: z.object({ host: z.string(), healthy: z.boolean() }),
};

/** Talos warnings; the id is the warning's name. */
export const diagnostics: Kind<{ message: string }> = {
  namespace: "runtime",
  type: "Diagnostics.runtime.talos.dev",
  spec: z.object({ message: z.string() }),
};

/** The kubelet's status of static pods; the id is NAMESPACE/NAME. */
export const staticPodStatuses: Kind<{ conditions: { type: string; status: string }[] }> = {
  namespace: "k8s",
  type: "StaticPodStatuses.kubernetes.talos.dev",
  spec: z.object({
    conditions: z
      .array(z.object({ type: z.string(), status: z.string() }))
      .nullish()
      .transform((conditions) => conditions ?? []),
  }),
};

/** One per node, with the id `node`. */
export const timeStatuses: Kind<{ synced: boolean; syncDisabled: boolean }> = {
  namespace: "v1alpha1",
  type: "TimeStatuses.v1alpha1.talos.dev",
  spec: z.object({ synced: z.boolean(), syncDisabled: z.boolean() }),
};

/** A node's volumes, by their labels; a folder of another volume has neither a size in bytes nor a device. */
export const volumeStatuses: Kind<{
  type?: string | undefined;
  size?: number | undefined;
  location?: string | undefined;
  errorMessage?: string | undefined;
}> = {
  namespace: "runtime",
  type: "VolumeStatuses.block.talos.dev",
  spec: z.object({
    type: z.string().optional(),
    size: z.number().optional(),
    location: z.string().optional(),
    errorMessage: z.string().optional(),
  }),
};

/** What Talos has recognized on each disk and partition; the id is the kernel's name. */
export const discoveredVolumes = {
  namespace: "runtime",
  type: "DiscoveredVolumes.block.talos.dev",
  spec: z.object({
    /** The id of a partition's disk. */
    parent: z.string().optional(),
    /** The file system or partition table. */
    name: z.string().optional(),
    label: z.coerce.string().optional(),
    partition_label: z.coerce.string().optional(),
    size: z.number().optional(),
  }),
} satisfies Kind<unknown>;

/** The id is the kernel's name, such as sda. */
export const blockDisks = {
  namespace: "runtime",
  type: "Disks.block.talos.dev",
  spec: z.object({
    size: z.number(),
    readonly: z.boolean().default(false),
    cdrom: z.boolean().default(false),
    model: z.coerce.string().optional(),
    serial: z.coerce.string().optional(),
    wwid: z.string().optional(),
    transport: z.string().optional(),
    symlinks: z.array(z.string()).default([]),
  }),
} satisfies Kind<unknown>;

/** The disk with the META partition. A machine without it is not installed. */
export const systemDisks: Kind<{ diskID: string }> = {
  namespace: "runtime",
  type: "SystemDisks.block.talos.dev",
  spec: z.object({ diskID: z.string() }),
};

/** The id is the link's name. A physical card has no `kind`. */
export const networkLinks = {
  namespace: "network",
  type: "LinkStatuses.net.talos.dev",
  spec: z.object({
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
  }),
};

/** The keys in the META partition; the id is the key, such as 0x0a. */
export const metaKeys: Kind<{ value: string }> = {
  namespace: "runtime",
  type: "MetaKeys.runtime.talos.dev",
  spec: z.object({ value: z.string() }),
};

/** One per node, with the id `securitystate`. */
export const firmwareStates: Kind<{ secureBoot: boolean }> = {
  namespace: "runtime",
  type: "SecurityStates.talos.dev",
  spec: z.object({ secureBoot: z.boolean() }),
};

/** The version of the certificates that Talos has written for the control plane's static pods. */
export const secretStatuses: Kind<{ version: string }> = {
  namespace: "controlplane",
  type: "SecretStatuses.kubernetes.talos.dev",
  spec: z.object({ version: z.coerce.string() }),
};
