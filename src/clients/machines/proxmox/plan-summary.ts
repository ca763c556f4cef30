import { z } from "zod";
import { isDeepStrictEqual } from "node:util";
import { IMAGE_TYPE, isMachine, MACHINE_TYPE, titleOf } from "../address.ts";
import type { PlanSummary, ResourceChange } from "../plan.ts";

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
