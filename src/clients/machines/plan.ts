import type { Castle, CastleNode } from "../../spec/castle.ts";
import { isMachine, titleOf } from "./address.ts";
import { listNodesWithoutDisk } from "./disks.ts";
import type { machineChange } from "./documents.ts";
import type { Infer } from "../../support/documents.ts";

/** A device of a machine that castle did not add. */
export interface ForeignDevice {
  readonly node: string;
  /** The Proxmox option, for example scsi1. */
  readonly key: string;
  readonly value: string;
}

/** A problem that prevents creating the cluster's machines. */
export interface PreflightFault {
  readonly message: string;
  /** The command to run or the line to change. */
  readonly hint: string;
}

/** Something that the hypervisor should do for a node's machine, and does not. */
export interface MachineProblem extends PreflightFault {
  readonly node: string;
}

export interface MachineDifferences {
  readonly notes: readonly string[];
  /** The jobs, rules, and other memberships among them that end with a node's old machine. */
  readonly losses: readonly { readonly node: string; readonly name: string }[];
}

export interface ResourceChange extends Infer<typeof machineChange> {
  /** The machine as its provider has it now. */
  readonly machine?: Pick<CastleNode, "name" | "vmid" | "host">;
}

export interface PlanSummary {
  readonly creates: readonly ResourceChange[];
  /** A running machine can have two entries: one that restarts it, and one that does not. */
  readonly updates: readonly ResourceChange[];
  readonly replaces: readonly ResourceChange[];
  readonly destroys: readonly ResourceChange[];
  /** Resources that exist and that Terraform takes over; one that has to be changed as well is in `updates` too. */
  readonly adopts: readonly ResourceChange[];
  /** They stay as they are, and do not count as a change. */
  readonly foreignDevices?: readonly ForeignDevice[];
  /** Differences from the spec that are left to the user, and do not count as a change. */
  readonly notes?: readonly string[];
  /** Nothing would change. */
  readonly clean: boolean;
  /** Differences from the spec that applying the plan leaves as they are. */
  readonly conflicts?: readonly string[];
  /** Why this plan must not be applied, for example because it would destroy a machine. */
  readonly refusal?: string;
}

export const EMPTY_PLAN: PlanSummary = {
  creates: [],
  updates: [],
  replaces: [],
  destroys: [],
  adopts: [],
  clean: true,
};

/** Summarizes a plan that only creates resources. */
export function summarizeCreation(addresses: readonly string[]): PlanSummary {
  return { ...EMPTY_PLAN, creates: listResources(addresses), clean: false };
}

/** The entries for resources that are created or adopted. */
export function listResources(addresses: readonly string[]): readonly ResourceChange[] {
  return addresses
    .toSorted()
    .map((address) => ({ address, title: titleOf(address), attributes: [], values: [], restarts: false }));
}

/** For example "memory 4096 → 8192, cores 2 → 4". */
export function describeChange({ values }: Pick<ResourceChange, "values">): string {
  return values.map(({ name, from, to }) => `${name} ${from} → ${to}`).join(", ");
}

/** What applying the plan does, and what it leaves for a restart. Machines are counted apart from Talos images. */
export function describePlan({ creates, updates, replaces, destroys, adopts }: PlanSummary): string {
  const immediate = updates.filter(({ restarts }) => !restarts);
  const byVerb = {
    created: creates,
    changed: immediate.filter(({ attributes }) => attributes.some((attribute) => attribute !== "started")),
    started: immediate.filter(({ attributes }) => attributes.includes("started")),
    replaced: replaces,
    deleted: destroys,
    "taken over": adopts,
    "waiting for a restart": updates.filter(({ restarts }) => restarts),
  };
  const counts = Object.entries(byVerb).map(([verb, changes]) => {
    const machines = changes.filter(isMachine).length;
    return { verb, machines, images: changes.length - machines };
  });
  return (
    [
      ...counts.flatMap(({ verb, machines }) => (machines === 0 ? [] : [`${machines} ${verb}`])),
      ...counts.flatMap(({ verb, images }) =>
        images === 0 ? [] : [`${images} Talos image${images === 1 ? "" : "s"} ${verb}`],
      ),
    ].join(", ") || "no changes"
  );
}

/** Adds the data disks that have to be created. @param disks those that exist */
export function addNewDisks(
  castle: Castle,
  plan: PlanSummary,
  disks: readonly { readonly node: string }[],
): PlanSummary {
  const creates = listNodesWithoutDisk(castle, { disks }).map(({ name, storage }) => ({
    address: `data_disk.${name}`,
    title: `data disk of ${name} (${storage?.size}GiB)`,
    attributes: [],
    values: [],
    restarts: false,
  }));
  return { ...plan, creates: [...plan.creates, ...creates], clean: plan.clean && creates.length === 0 };
}

/** The plans of several providers as one. */
export function mergePlans(one: PlanSummary, other: PlanSummary): PlanSummary {
  const refusal = one.refusal ?? other.refusal;
  return {
    creates: [...one.creates, ...other.creates],
    updates: [...one.updates, ...other.updates],
    replaces: [...one.replaces, ...other.replaces],
    destroys: [...one.destroys, ...other.destroys],
    adopts: [...one.adopts, ...other.adopts],
    foreignDevices: [...(one.foreignDevices ?? []), ...(other.foreignDevices ?? [])],
    notes: [...(one.notes ?? []), ...(other.notes ?? [])],
    conflicts: [...(one.conflicts ?? []), ...(other.conflicts ?? [])],
    clean: one.clean && other.clean,
    ...(refusal !== undefined && { refusal }),
  };
}
