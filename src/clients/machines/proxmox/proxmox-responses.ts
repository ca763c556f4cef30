import { z } from "zod";

// Proxmox returns numbers and booleans as either numbers or strings.
const count = z.coerce.number();
const flag = z
  .union([z.boolean(), z.number(), z.string()])
  .transform((value) => value === true || value === 1 || value === "1");

export const VersionResponse = z.object({ version: z.string(), release: z.string().optional() });

/** Cores and bytes of memory are listed only for a token with Sys.Audit. */
export const NodesResponse = z.array(
  z.object({
    node: z.string(),
    status: z.string().optional(),
    ssl_fingerprint: z.string().optional(),
    maxcpu: count.optional(),
    maxmem: count.optional(),
    mem: count.optional(),
  }),
);

export const ClusterStatusResponse = z.array(
  z.object({ name: z.string().optional(), ip: z.string().optional(), quorate: z.number().nullish() }),
);

/** The options of a guest, or a host's DNS settings. */
export const OptionsResponse = z.record(z.string(), z.unknown());

export const GuestsResponse = z.array(
  z.object({
    vmid: count,
    node: z.string(),
    type: z.string().optional(),
    name: z.string().optional(),
    status: z.string().optional(),
    tags: z.string().optional(),
    lock: z.string().optional(),
    pool: z.string().optional(),
    hastate: z.string().optional(),
  }),
);

/** A machine as its own host sees it now. */
export const MachineStatusResponse = z.object({
  status: z.enum(["running", "stopped"]),
  /** Share of the machine's processors that is busy. */
  cpu: z.number().default(0),
  /** Bytes. */
  mem: z.number().default(0),
  maxmem: z.number().default(0),
  ha: z.object({ managed: flag }).optional(),
});
export type MachineStatusResponse = z.infer<typeof MachineStatusResponse>;

export const MachineConfigResponse = z.object({
  name: z.string().optional(),
  tags: z.string().optional(),
  agent: z.string().optional(),
});

export const MachineOptionsResponse = z.record(z.string(), z.coerce.string());

export const StoragesResponse = z.array(
  z.object({
    storage: z.string(),
    type: z.string().optional(),
    content: z.string().default(""),
    active: flag.optional(),
    enabled: flag.optional(),
    shared: flag.optional(),
    /** Bytes. */
    avail: count.optional(),
  }),
);

export const PoolsResponse = z.array(z.object({ poolid: z.string(), comment: z.string().default("") }));

export const VolumesResponse = z.array(
  z.object({ volid: z.string(), vmid: count.optional(), size: count.optional() }),
);
export type ListedVolume = z.infer<typeof VolumesResponse>[number];

export const InterfacesResponse = z.array(
  z.object({
    iface: z.string(),
    type: z.string().optional(),
    cidr: z.string().optional(),
    gateway: z.string().optional(),
    "vlan-raw-device": z.string().optional(),
    "vlan-id": count.optional(),
    mtu: count.optional(),
    bridge_ports: z.string().optional(),
    bridge_vlan_aware: flag.optional(),
  }),
);

export const MappingsResponse = z.array(
  z.object({
    id: z.string(),
    /** One entry for each device, for example node=pve1,id=1a86:7523. */
    map: z.array(z.string()).default([]),
    checks: z.array(z.object({ severity: z.string(), message: z.string() })).default([]),
  }),
);

/** Maps path and privilege to 1 if subpaths inherit the privilege, and to 0 otherwise. */
export const PermissionsResponse = z.record(z.string(), z.record(z.string(), count));

export type InterfaceResponse = z.infer<typeof InterfacesResponse>[number];
export type Permissions = z.infer<typeof PermissionsResponse>;
export type StorageResponse = z.infer<typeof StoragesResponse>[number];

/** A task's state; `exitstatus` is OK, or why it failed. */
export const TaskResponse = z.object({
  status: z.enum(["running", "stopped"]),
  exitstatus: z.string().optional(),
});

export const TaskLogResponse = z.array(z.object({ t: z.string() }));
