import type { Secret } from "../../support/secret.ts";
import type { Grants } from "./api/access.ts";

export interface HypervisorSettings {
  /** Names of the Proxmox nodes that this one server shows, for example pve1, pve2, pve3. */
  readonly hosts: readonly string[];
  readonly token: ApiToken;
  /** Every host has each of these storages, with contents of its own. */
  readonly storages: readonly StorageSettings[];
  /** Bridges that a network card may name. */
  readonly bridges: readonly string[];
  /** Overrides by bridge name, with Proxmox keys. The default is one port and an MTU of 1500. */
  readonly bridgeOptions?: Readonly<Record<string, Readonly<Record<string, string | number>>>>;
  readonly mappings?: readonly Mapping[];
  /** Treats any storage, mapping or additional bridge that a machine references as existing, with no MTU limit. */
  readonly hasAnyHardware?: boolean;
  /** Talos versions, with the leading v, that the lab can boot; read at every call. */
  readonly talosVersions: readonly string[];
  /** The content of images for machines in QEMU, by file name without its extension; read at every start. */
  readonly diskImages?: readonly { readonly name: string; readonly file: string }[] | undefined;
  /** What the token may do, by path as `pveum acl modify` grants it; by default everything. Deleting a machine removes its path. */
  readonly grants?: Grants;
  /** Containers, which only occupy IDs. */
  readonly containers?: readonly Container[];
  /** Simulated outages; read at every call. */
  readonly outages?: Outages;
  readonly timing?: Timing;
  /** What each host can give to one machine; memory in bytes. By default, there is no limit. */
  readonly capacity?: { readonly cores: number; readonly memory: number };
  /** The IDs of the machines under high availability; read at every call. Deleting a machine with `purge` removes its ID. */
  readonly jobs?: { readonly highAvailability: Set<number> };
  /** Backup jobs that select a resource pool: the pool by the job's ID. */
  readonly poolBackups?: Readonly<Record<string, string>>;
  /** By VM ID; read at every call. Deleting a machine removes its entry. */
  readonly extras?: Map<number, MachineExtras>;
  /** Tags that only a token with Sys.Modify on `/` may add or remove. */
  readonly registeredTags?: readonly string[];
  /** The datacenter's `user-tag-access`, which limits the tags of such a token. By default, it may use any other tag. */
  readonly userTags?: { readonly allow: "none" | "list" | "existing"; readonly list: readonly string[] };
  /** What the API reports about a host that another server stands in for; read at every call. */
  readonly hostApis?: ReadonlyMap<string, { readonly address: string; readonly fingerprint: string }>;
}

interface MachineExtras {
  readonly firewallRules?: readonly Readonly<Record<string, string>>[];
  readonly snapshots?: readonly string[];
}

interface Mapping {
  readonly type: "pci" | "usb";
  readonly id: string;
  /** One entry for each device, for example node=pve1,id=1a86:7523. */
  readonly map: readonly string[];
  /** Why the device is not usable. */
  readonly fault?: string | undefined;
}

export interface ApiToken {
  /** user@realm!name */
  readonly id: string;
  readonly secret: Secret;
}

export interface StorageSettings {
  readonly name: string;
  readonly type: "dir" | "lvmthin" | "zfspool";
  /** All hosts list the same content. */
  readonly isShared?: boolean;
  readonly isSparse?: boolean;
  readonly content: readonly StorageContent[];
  /** The path of a `dir` storage, used only in messages. Defaults to /var/lib/vz. */
  readonly path?: string;
}

export type StorageContent = "images" | "import" | "iso";

export interface Container {
  readonly vmid: number;
  readonly host: string;
  readonly name: string;
}

interface Outages {
  /** Offline hosts. Requests for them fail after a delay; other requests are not affected. */
  readonly hosts?: ReadonlySet<string>;
  /** The ids of VMs whose guest agent is enabled but does not respond. */
  readonly agents?: ReadonlySet<number>;
}

/** Delays in milliseconds that a real Proxmox has, so that tests can shorten them. */
interface Timing {
  /**
   * Before the response to a call without a valid token, to an unreachable agent or to a host that is off; 3000 by default.
   */
  readonly refusalDelay?: number;
  /** Between two measurements of the machines for `cluster/resources`; 10000 by default. */
  readonly statisticsInterval?: number;
}

export const REFUSAL_DELAY_MS = 3000;
