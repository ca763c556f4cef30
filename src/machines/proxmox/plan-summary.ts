import { isDeepStrictEqual } from "node:util";
import { z } from "zod";
import { IMAGE_TYPE, MACHINE_TYPE, titleOf } from "./address.ts";
import type { ForeignDevice } from "./foreign-devices.ts";
import type { StateMachine } from "./state-file.ts";

const Values = z.record(z.string(), z.unknown()).nullish();

/** The parts of `terraform show -json` of a plan that castle reads. */
const PlanDocument = z.object({
  resource_changes: z
    .array(
      z.object({
        address: z.string(),
        type: z.string(),
        change: z.object({
          actions: z.array(z.string()),
          before: Values,
          after: Values,
          after_unknown: z.record(z.string(), z.unknown()).nullish(),
          importing: z.object({ id: z.string().optional() }).nullish(),
          replace_paths: z.array(z.array(z.unknown())).optional(),
        }),
      }),
    )
    .default([]),
});

export interface ValueChange {
  readonly name: string;
  readonly from: string;
  readonly to: string;
}

export interface ResourceChange {
  readonly address: string;
  readonly title: string;
  /** The sorted attributes that differ or force a replacement. Empty for a new resource. */
  readonly attributes: readonly string[];
  readonly values: readonly ValueChange[];
  /** The machine has to be stopped and started for it. */
  readonly restarts: boolean;
  /** The machine as Proxmox has it now. */
  readonly machine?: StateMachine;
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

/** Summarizes a plan that only creates resources; Terraform's messages are enough for that. */
export function summarizeCreation(addresses: readonly string[]): PlanSummary {
  return { ...EMPTY_PLAN, creates: listResources(addresses), clean: false };
}

/** The entries for resources that are created or adopted. */
export function listResources(addresses: readonly string[]): readonly ResourceChange[] {
  return addresses
    .toSorted()
    .map((address) => ({ address, title: titleOf(address), attributes: [], values: [], restarts: false }));
}

/** Reads a plan as `terraform show -json` prints it. */
export function summarize(document: string): PlanSummary {
  const { resource_changes: changes } = PlanDocument.parse(JSON.parse(document));
  const rows = changes
    .filter(({ type }) => type === MACHINE_TYPE || type === IMAGE_TYPE)
    .map(({ address, change }) => ({
      action: actionOf(change.actions),
      adopts: change.importing !== undefined && change.importing !== null,
      row: resourceChange(address, change),
    }))
    .sort((a, b) => (a.row.address < b.row.address ? -1 : 1));
  const pick = (action: Action) => rows.filter((row) => row.action === action).map(({ row }) => row);
  const summary = {
    creates: pick("create"),
    // An update of an image changes only Terraform's state.
    updates: pick("update").filter(isMachine),
    replaces: pick("replace"),
    destroys: pick("destroy"),
    adopts: rows.filter(({ adopts }) => adopts).map(({ row }) => row),
    clean: rows.every(({ action, adopts }) => action === "nothing" && !adopts),
  };
  const refusal = describeRefusal(summary);
  return refusal === undefined ? summary : { ...summary, refusal };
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

type Action = "create" | "update" | "replace" | "destroy" | "nothing";

function actionOf(actions: readonly string[]): Action {
  if (actions.includes("delete")) return actions.includes("create") ? "replace" : "destroy";
  if (actions.includes("create")) return "create";
  return actions.includes("update") ? "update" : "nothing";
}

type Change = z.infer<typeof PlanDocument>["resource_changes"][number]["change"];

function resourceChange(address: string, change: Change): ResourceChange {
  const attributes = actionOf(change.actions) === "create" ? [] : changedAttributes(change);
  const machine = isMachine({ address }) ? machineOf(change.before) : undefined;
  return {
    address,
    title: titleOf(address),
    attributes,
    values: attributes.map((name) => ({
      name,
      from: formatValue(change.before?.[name]),
      to: formatValue(change.after?.[name]),
    })),
    restarts: false,
    ...(machine === undefined ? {} : { machine }),
  };
}

function changedAttributes(change: Change): readonly string[] {
  const { before, after, after_unknown: unknown } = change;
  // All values of a new machine are unknown before it exists: only what forces the change is of interest.
  const forcing = (change.replace_paths ?? []).map(([attribute]) => String(attribute));
  if (actionOf(change.actions) === "replace" && forcing.length > 0) return [...new Set(forcing)].sort();
  if (!before || !after) return [];
  const keys = new Set([...Object.keys(before), ...Object.keys(after)]);
  const known = [...keys].filter((key) => !isDeepStrictEqual(before[key] ?? null, after[key] ?? null));
  return known.filter((key) => unknown?.[key] !== true).sort();
}

function formatValue(value: unknown): string {
  if (value === undefined || value === null) return "none";
  return typeof value === "string" ? value : JSON.stringify(value);
}

const MachineValues = z.object({ name: z.string().nullish(), vm_id: z.number(), node_name: z.string() });

function machineOf(values: Change["before"]): ResourceChange["machine"] {
  const parsed = MachineValues.safeParse(values);
  if (!parsed.success) return undefined;
  return { name: parsed.data.name ?? "", vmid: parsed.data.vm_id, host: parsed.data.node_name };
}

export function isMachine({ address }: Pick<ResourceChange, "address">): boolean {
  return address.startsWith(`${MACHINE_TYPE}.`);
}

/** Terraform may create and adopt machines. A plan in which it does anything else to one is refused. */
export function describeRefusal({ updates, replaces, destroys }: PlanSummary): string | undefined {
  const list = Object.entries({ update: updates, replace: replaces, destroy: destroys }).flatMap(
    ([action, changes]) =>
      changes.filter(isMachine).map(({ machine, title, attributes }) => {
        const because = attributes.length === 0 ? "" : ` (${attributes.join(", ")})`;
        return `${action} ${machine?.name ?? title}${because}`;
      }),
  );
  if (list.length === 0) return undefined;
  return `the plan would ${list.join(" and ")}, but castle up only allows Terraform to create machines`;
}
