import { z } from "zod";

/* The settings file of a lab. A field that an older lab lacks is optional. */

/** A daemon reads these once. When they change, it is replaced. */
export const uplinkShape = z.strictObject({
  internet: z.union([z.boolean(), z.literal("images")]),
  /** The value of CASTLE_LAB_UPSTREAMS. */
  upstreams: z.string(),
  /** The folder of pulled images, shared by all labs. */
  cache: z.string(),
  /** The folder that castle lab load fills. */
  loaded: z.string(),
  /** A hash of the variables that the daemon inherits for proxies, mirrors and certificates. */
  environment: z.string(),
});
export type UplinkSettings = Readonly<z.infer<typeof uplinkShape>>;

/** A Talos that machines can boot. */
export const systemShape = z.strictObject({
  version: z.string(),
  /** Root file system of a node. */
  path: z.string(),
  /** The unpacked node images. Without them, nodes pull every image. */
  nodeImages: z.string().optional(),
});
export type LabSystem = z.infer<typeof systemShape>;

/** A qcow2 file that virtual machines are created from, and its name in the hypervisor. */
export const diskImageShape = z.strictObject({ name: z.string(), version: z.string(), file: z.string() });

export const labSettingsShape = z.strictObject({
  name: z.string(),
  network: z.strictObject({ cidr: z.string(), gateway: z.string() }),
  hosts: z.array(z.string()).min(1),
  bridge: z.string(),
  datastore: z.string(),
  imageDatastore: z.string(),
  /** user@realm!name and its secret. */
  token: z.strictObject({ id: z.string(), secret: z.string() }),
  /** The port of the Proxmox API on 127.0.0.1; 0 picks a free port and saves it. */
  port: z.int(),
  /** Paths of the parts that the lab is made of. */
  parts: z.strictObject({
    /** The root file system of new machines, and its Talos version. */
    rootfs: z.strictObject({ version: z.string(), path: z.string() }),
    /** Additional Talos versions on the machines' disks. */
    systems: z.array(systemShape).optional(),
    diskImages: z.array(diskImageShape).optional(),
    runc: z.string(),
    registry: z.string(),
    coredns: z.string(),
    /** The unpacked node images. Absent in older labs, whose nodes pull every image. */
    nodeImages: z.string().optional(),
    images: z.array(z.strictObject({ repository: z.string(), tag: z.string(), layout: z.string() })),
  }),
  /** Absent in older labs until the next `castle up`. */
  uplink: uplinkShape.optional(),
  /** Command that runs castle's lab agent; the daemon adds the agent's options. */
  agent: z.tuple([z.string()], z.string()),
});

/** A lab's names, network, token and parts. */
export type LabSettings = z.infer<typeof labSettingsShape>;
