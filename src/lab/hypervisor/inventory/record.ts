import { z } from "zod";

/** The locks of Proxmox tasks that the lab does not run itself. */
const FOREIGN_LOCKS = [
  "backup",
  "migrate",
  "rollback",
  "snapshot",
  "snapshot-delete",
  "suspended",
  "suspending",
] as const;
/** The lab's own operations are completed or rolled back after a crash. */
const LOCKS = ["create", "clone", "destroy", ...FOREIGN_LOCKS] as const;

export const vmShape = z.object({
  vmid: z.number().int().positive(),
  host: z.string(),
  /** Configuration keys and values exactly as GET config echoes them. */
  options: z.record(z.string(), z.string()),
  /** Changes that take effect at the next start. A null value deletes the key. */
  pending: z.exactOptional(z.record(z.string(), z.string().nullable())),
  template: z.boolean(),
  /** The resource pool that it is a member of. */
  pool: z.exactOptional(z.string()),
  /** The requested power state: true brings the machine back after a restart of the host. */
  onWanted: z.boolean(),
  /** The disks must be wiped before the next start, because of a reset. */
  wipeWanted: z.boolean(),
  /** Its disks may hold data, so a clone would have to copy them, which the lab cannot. */
  everStarted: z.boolean(),
  lock: z.exactOptional(z.enum(LOCKS)),
});

/** A machine's stored record. API responses are derived from it, so nothing is stored twice. */
export type VmRecord = z.infer<typeof vmShape>;

export function hasForeignLock({ lock }: VmRecord): boolean {
  return FOREIGN_LOCKS.some((one) => one === lock);
}

/** A record for a new, unconfigured machine. */
export function newRecord(vmid: number, host: string): VmRecord {
  return {
    vmid,
    host,
    options: {},
    template: false,
    onWanted: false,
    wipeWanted: false,
    everStarted: false,
  };
}

/** The Talos version in a disk's inactive boot slot. */
const otherSystemShape = z.object({
  talos: z.string(),
  guestAgent: z.exactOptional(z.boolean()),
  /**
   * `next`: the next start boots it. `fallback`: it boots again if the one that runs does not get ready. `previous`: only
   * a rollback boots it.
   */
  role: z.enum(["next", "fallback", "previous"]),
});

export const volumeShape = z.object({
  host: z.string(),
  /** Every host has it, not only `host`. */
  isShared: z.boolean().optional(),
  /** storage:name */
  volid: z.string(),
  content: z.enum(["images", "import", "iso"]),
  format: z.enum(["raw", "qcow2", "iso"]),
  /** Bytes */
  size: z.number(),
  /** Talos version of an image, and of a disk that was imported from one. */
  talos: z.exactOptional(z.string()),
  /** Whether that Talos has the guest agent's extension. */
  guestAgent: z.exactOptional(z.boolean()),
  /** Only of a machine's own disk, once another Talos was installed on it. */
  otherSystem: z.exactOptional(otherSystemShape),
  /** The machine that the volume belongs to. */
  vmid: z.exactOptional(z.number().int().positive()),
  /** Names the file with the content of a data disk. */
  image: z.uuid().optional(),
  /** Names the file with the content of a virtual machine's own disk, which is stored in the machine's folder. */
  file: z.uuid().optional(),
  /** The image that a disk was imported from. */
  importedFrom: z.exactOptional(z.string()),
  /** Seconds since 1970. */
  created: z.number(),
});
export type VolumeRecord = z.infer<typeof volumeShape>;

export const taskShape = z.object({
  upid: z.string(),
  /** Seconds since 1970; undefined while it runs. */
  endTime: z.exactOptional(z.number()),
  /** OK, or what went wrong, in one line. */
  exitStatus: z.exactOptional(z.string()),
  log: z.array(z.string()),
});
export type TaskRecord = z.infer<typeof taskShape>;

export interface HypervisorState {
  readonly vms: Map<number, VmRecord>;
  volumes: readonly VolumeRecord[];
  tasks: readonly TaskRecord[];
  /** Comments of pools by their ids. */
  readonly pools: Map<string, string>;
}
