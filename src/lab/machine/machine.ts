import type { MachineUsage } from "./usage.ts";

/** A machine's configuration from the Proxmox API; the only source of its identity. */
export interface MachineConfig {
  readonly vmid: number;
  readonly name: string;
  /** One card for each netN, in order. */
  readonly cards: readonly NetworkCard[];
  readonly cores: number;
  /** MiB */
  readonly memory: number;
  /** Talos version of the image that the boot disk was imported from, for example v1.11.5. */
  readonly image: string;
  /** Whether that Talos has the guest agent's extension. */
  readonly guestAgent?: boolean;
  /** Whether the machine has the guest agent's device. */
  readonly agentDevice?: boolean;
  readonly nameservers: readonly string[];
  /** Only for a container. */
  readonly dataDisk?: DiskImage | undefined;
  /** Only for a virtual machine. */
  readonly hardware?: VirtualHardware;
}

export interface VirtualHardware {
  readonly uuid: string;
  /** The Proxmox name of the CPU type. */
  readonly cpu: string;
  readonly machine: "pc" | "q35";
  readonly disks: readonly VirtualDisk[];
  readonly cloudInitSlot: string | undefined;
  /** The file with the UEFI variables; undefined for BIOS. */
  readonly efiDisk: string | undefined;
  /** The folder with the TPM's state; undefined without a TPM. */
  readonly tpm: string | undefined;
}

export interface VirtualDisk extends DiskImage {
  /** For example scsi0. */
  readonly slot: string;
  readonly serial: string | undefined;
  readonly wwn: string | undefined;
  readonly ssd: boolean;
  /** The position in the boot order, from 0. */
  readonly bootIndex: number | undefined;
  /** Returns the qcow2 file that a new disk is filled from; undefined: it starts empty. */
  readonly findImage: (() => string) | undefined;
}

/** A sparse file. That of a data disk belongs to no machine, so it survives `wipe` and `destroy`. */
export interface DiskImage {
  readonly file: string;
  /** Bytes */
  readonly size: number;
}

export interface NetworkCard {
  readonly mac: string;
  readonly bridge: string;
  readonly vlan?: number;
  readonly mtu?: number;
  /** address/prefix from ipconfigN; undefined: the card comes up with no address (DHCP is not offered). */
  readonly address?: string;
  readonly gateway?: string;
}

export type PowerState = "running" | "stopped";

/** Why a machine's init ended, as the hypervisor saw it. */
export type Exit =
  | { readonly kind: "powered-off" }
  | { readonly kind: "shut-down" }
  | { readonly kind: "reboot-requested" }
  /**
   * The disks are empty already. A node in container mode writes the request's `reboot` flag nowhere, so the lab's
   * machines always say false: a client that wants a restart powers the machine on.
   */
  | { readonly kind: "reset"; readonly reboot: boolean }
  | { readonly kind: "crashed"; readonly detail: string };

/**
 * Machines of one lab. Every call is idempotent: a second one changes nothing, and after a kill at any moment the same
 * call finishes the work.
 */
export interface MachineDriver {
  /** Creates the machine's disks, empty. */
  create(vmid: number): Promise<void>;
  start(config: MachineConfig): Promise<void>;
  /** Cuts the power: disconnects the network, then kills the processes. Disks are kept. */
  powerOff(vmid: number): Promise<void>;
  /** Asks init to shut down. With `force`, cuts the power after `timeout` milliseconds. */
  shutdown(vmid: number, timeout: number, force: boolean): Promise<void>;
  /** Disconnects or reconnects the network. Processes keep running. */
  setLink(vmid: number, up: boolean): Promise<void>;
  /** Removes disks and everything else. */
  destroy(vmid: number): Promise<void>;
  /** Empties the disks, as a reset of a real machine does. */
  wipe(vmid: number): Promise<void>;
  /** If a machine stops on its own, the listeners are called before its state becomes "stopped". */
  state(vmid: number): Promise<PowerState>;
  /** Whether Talos has been ready since the machine was last powered on, even if it is off now. */
  hasBeenReady(vmid: number): Promise<boolean>;
  /** A machine that is off uses no resources. */
  usage(vmid: number): Promise<MachineUsage>;
  /**
   * Called once for each machine that stops on its own, even if no daemon was running then. Not called for machines
   * that a host restart stopped.
   */
  onExit(listener: (vmid: number, exit: Exit) => void): void;
}
