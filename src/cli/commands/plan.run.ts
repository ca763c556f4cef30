import type { CastleContext } from "../../cluster/context/context.ts";
import { formatShownPlan } from "../../cluster/infrastructure/effects.ts";
import type { CastlePlan } from "../../cluster/up/plan.ts";
import { describeChange, type PlanSummary, type ResourceChange } from "../../clients/machines/plan.ts";
import { getLab } from "../../spec/lab.ts";
import { createResult } from "../create-result.ts";
import type { BudgetFlags } from "../flags.ts";
import { formatWarnings, type ResultOf } from "../output.ts";
import { runPlan } from "../../features/up/run-plan.ts";
import type { NodePlan } from "../../cluster/up/documents.ts";
import type { PlanFlags } from "./plan.ts";
import type { PlatformPlan } from "../../cluster/platform/gitops/documents.ts";
import { createClusterCommand } from "../cluster-command.ts";

export const showPlan = createClusterCommand((context, flags: PlanFlags) => describePlan(context, flags));

export async function describePlan(
  context: CastleContext,
  flags: PlanFlags & BudgetFlags & { readonly dryRun?: boolean },
): Promise<ResultOf<"CastlePlan">> {
  const { castle, plan, labMissing, differs, volumes, values, warnings, notes, standIns } = await runPlan(
    context,
    flags,
  );
  const { machines, faults, nodes, platform, backupSchedule, podNetwork = [], bootstrap = [] } = plan;
  const { migrations = [] } = plan;
  const { creates, updates, replaces, destroys, adopts, refusal, foreignDevices = [] } = machines;
  const lab = getLab(castle)?.lab;
  // A dry run prints these lines with its plan.
  const valueLines =
    flags.dryRun === true
      ? []
      : [...formatShownPlan({ effects: volumes, refusals: [], notes: [] }), ...formatShownPlan(values)];
  return createResult({
    kind: "CastlePlan",
    data: {
      castle: castle.name,
      differs,
      ground: lab === undefined ? "rack" : "lab",
      labMissing,
      machines: {
        creates: creates.map(toResourceData),
        updates: updates.map(toResourceData),
        replaces: replaces.map(toResourceData),
        destroys: destroys.map(toResourceData),
        adopts: adopts.map(toResourceData),
        foreignDevices,
        ...(refusal === undefined ? {} : { refusal }),
      },
      faults,
      nodes,
      ...(podNetwork.length === 0 ? {} : { podNetwork }),
      ...(bootstrap.length === 0 ? {} : { bootstrap }),
      backupSchedule,
      ...(migrations.length === 0 ? {} : { migrations }),
      ...(platform === undefined ? {} : { platform }),
      warnings,
      notes,
      standIns,
    },
    text: [
      differs
        ? `castle up would change cluster ${castle.name}:`
        : `Cluster ${castle.name} matches its configuration`,
      ...(labMissing ? [`  + lab ${lab} is not up and would be created`] : []),
      ...machineLines(machines),
      ...faults.flatMap(faultLines),
      ...nodes.flatMap(nodeLines),
      ...podNetwork.map((change) => `  + pod network: ${change}`),
      ...bootstrap.map((entry) => `  + bootstrap: ${entry} would be applied`),
      ...(platform === undefined ? [] : platformLines(platform)),
      ...(backupSchedule === undefined ? [] : [`  ~ backup schedule: ${backupSchedule}`]),
      ...migrations.map((description) => `  · migration: ${description}`),
      ...formatWarnings(warnings).map((lines) => lines.replaceAll(/^/gm, "  ")),
      ...valueLines,
      ...notes.map((note) => `  · ${note}`),
      ...(lab === undefined
        ? []
        : ["  · a lab differs from Proxmox: see docs/reference/lab.md#how-the-lab-works"]),
    ].join("\n"),
    exit: differs ? 3 : 0,
  });
}

function toResourceData({ address, title, attributes, values, restarts }: ResourceChange) {
  return { address, title, attributes, values, restarts };
}

function machineLines({
  creates,
  updates,
  replaces,
  destroys,
  adopts,
  refusal,
  conflicts = [],
  foreignDevices = [],
}: PlanSummary): readonly string[] {
  return [
    ...adopts.map(({ title }) => `  = ${title} exists and would be adopted`),
    ...creates.map(({ title }) => `  + ${title} would be created`),
    ...updates.map(
      (change) => `  ~ ${change.title}: ${describeChange(change)}, ${describeRestart(change.restarts)}`,
    ),
    ...replaces.map((change) => `  ± ${change.title} would be recreated: ${describeChange(change)}`),
    ...destroys.map(({ title }) => `  - ${title} would be destroyed`),
    ...(refusal === undefined ? [] : [`  ✗ castle up would refuse: ${refusal}`]),
    ...conflicts.map((conflict) => `  ! ${conflict}`),
    ...foreignDevices.map(
      ({ node, key, value }) =>
        `  · machine ${node}: ${key} (${value}) is not managed by castle and is left unchanged`,
    ),
  ];
}

function describeRestart(restarts: boolean): string {
  return restarts ? "with a restart" : "without a restart";
}

function faultLines({ message, hint }: CastlePlan["faults"][number]): readonly string[] {
  return [`  ✗ castle up would stop: ${message}`, ...hint.split("\n").map((line) => `    ${line}`)];
}

function nodeLines(node: NodePlan): readonly string[] {
  const { name, change, values = [], restarts = false, deferred, reason, talos, kubernetes } = node;
  const upgrade = [
    { product: "Talos", version: talos },
    { product: "Kubernetes", version: kubernetes },
  ].flatMap(({ product, version }) =>
    version === undefined
      ? []
      : [
          `  ! ${name} needs castle upgrade: it runs ${product} ${version.running}, but castle.yaml specifies ${version.wanted}`,
        ],
  );
  const updates = (node.labelsAndTaints ?? []).map(
    (value) => `  ~ Node ${name}: ${describeChange({ values: [value] })}`,
  );
  return [...configurationLine(), ...updates, ...upgrade];

  function configurationLine(): readonly string[] {
    switch (change) {
      case "none":
        return [];
      case "configure":
        return [`  + ${name} would be configured`];
      case "reconfigure":
        return [
          deferred === undefined
            ? `  ~ ${name} would be reconfigured, ${describeRestart(restarts)}:`
            : `  ! ${name} would keep its configuration: ${deferred}`,
          ...values.map((value) => `      ${describeChange({ values: [value] })}`),
          ...(node.restartedComponents === undefined
            ? []
            : [`      the node keeps running, but Talos restarts ${node.restartedComponents.join(", ")}`]),
        ];
      case "foreign":
        return [`  ✗ ${name} would be rejected: ${reason ?? "it belongs to another cluster"}`];
      case "unknown":
        return [`  ? ${name} does not respond: ${reason ?? "reason unknown"}`];
      default:
        return change satisfies never;
    }
  }
}

function platformLines({
  changes,
  edits,
  diff,
  stoppedAlerts = [],
  previous,
}: PlatformPlan): readonly string[] {
  return [
    ...changes.map(
      ({ path, change }) => `  ${change === "removed" ? "-" : "+"} Git: ${path} would be ${change}`,
    ),
    ...stoppedAlerts.map((key) => `  - alerts: ${key} would stop, because castle.yaml lacks it`),
    ...(previous?.moves === false
      ? [
          `  ! Git: ${previous.ownerUnknown ? "an unknown" : "the"} cluster's folders in ${previous.path} would stay behind; if this checkout is outdated, run git pull`,
        ]
      : []),
    ...edits.map(({ path, change }) => `  ✗ Git: ${path} was ${change} by hand; castle up would stop there`),
    ...(diff === ""
      ? []
      : diff
          .trimEnd()
          .split("\n")
          .map((line) => `    ${line}`)),
  ];
}
