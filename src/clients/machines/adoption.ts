import type { VmShape } from "../../spec/adopted-vm.ts";
import type { Castle } from "../../spec/castle.ts";

/** What identifies a running node's machine. MAC addresses are in upper case. */
export interface NodeCards {
  readonly name: string;
  /** Of the card with the node's address. */
  readonly mac: string;
  readonly cards: readonly {
    readonly mac: string;
    readonly dhcp: boolean;
    readonly address: string | undefined;
  }[];
}

export interface FoundMachine {
  readonly host: string;
  readonly bridge: string;
  readonly datastore: string;
  readonly vlan: number | undefined;
  readonly mtu: number | undefined;
  /** The keys of castle.yaml that describe it, except its datastore. Those below `proxmox` are written as paths. */
  readonly settings: Readonly<Record<string, unknown>>;
  /** The slot of the card that `bridge`, `vlan` and `mtu` describe. */
  readonly card: string;
  /** What else a new machine needs to be like it. */
  readonly vm: VmShape;
}

/** The machines of a running cluster on a hypervisor. */
export interface MachineSurvey {
  /** By node name. */
  readonly machines: ReadonlyMap<string, FoundMachine>;
  /** All that are online. */
  readonly hosts: readonly string[];
  readonly imageDatastore: string | undefined;
  /** Compares the machines with a spec, as `castle plan` will. Suggestions are pairs of node name and setting. */
  review(castle: Castle): MachineReview;
}

export interface MachineReview {
  readonly obstacles: readonly string[];
  /** How new machines would differ, and what prevents creating them. */
  readonly notes: readonly string[];
  readonly suggestions: readonly (readonly [string, string])[];
}
