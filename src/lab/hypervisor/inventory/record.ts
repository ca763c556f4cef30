import type { StorageContent } from "../settings.ts";

/** A machine's stored record. API responses are derived from it, so nothing is stored twice. */
export interface VmRecord {
  readonly vmid: number;
  host: string;
  /** Configuration keys and values exactly as GET config echoes them. */
  options: Readonly<Record<string, string>>;
  /** Changes that take effect at the next start. A null value deletes the key. */
  pending?: Readonly<Record<string, string | null>>;
  template: boolean;
  /** The resource pool that it is a member of. */
  pool?: string;
  /** The requested power state: true brings the machine back after a restart of the host. */
  onWanted: boolean;
  /** The disks must be wiped before the next start, because of a reset. */
  wipeWanted: boolean;
  /** Its disks may hold data, so a clone would have to copy them, which the lab cannot. */
  everStarted: boolean;
  lock?: (typeof LOCKS)[number];
}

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
export const LOCKS = ["create", "clone", "destroy", ...FOREIGN_LOCKS] as const;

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
export interface OtherSystem {
  readonly talos: string;
  readonly guestAgent?: boolean;
  /**
   * `next`: the next start boots it. `fallback`: it boots again if the one that runs does not get ready. `previous`: only
   * a rollback boots it.
   */
  readonly role: "next" | "fallback" | "previous";
}

export interface VolumeRecord {
  readonly host: string;
  /** Every host has it, not only `host`. */
  readonly isShared?: boolean | undefined;
  /** storage:name */
  readonly volid: string;
  readonly content: StorageContent;
  readonly format: "raw" | "qcow2" | "iso";
  /** Bytes */
  size: number;
  /** Talos version of an image, and of a disk that was imported from one. */
  readonly talos?: string;
  /** Whether that Talos has the guest agent's extension. */
  readonly guestAgent?: boolean;
  /** Only of a machine's own disk, once another Talos was installed on it. */
  readonly otherSystem?: OtherSystem;
  /** Names the file with the content of a data disk. */
  image?: string | undefined;
  /** Names the file with the content of a virtual machine's own disk, which is stored in the machine's folder. */
  file?: string | undefined;
  /** The image that a disk was imported from. */
  readonly importedFrom?: string;
  /** The machine that the volume belongs to. */
  readonly vmid?: number;
  /** Seconds since 1970. */
  readonly created: number;
}

export interface TaskRecord {
  readonly upid: string;
  /** Seconds since 1970; undefined while it runs. */
  endTime?: number;
  /** OK, or what went wrong, in one line. */
  exitStatus?: string;
  readonly log: string[];
}

export interface HypervisorState {
  readonly vms: Map<number, VmRecord>;
  volumes: readonly VolumeRecord[];
  tasks: readonly TaskRecord[];
  /** Comments of pools by their ids. */
  readonly pools: Map<string, string>;
}
