import { type CastleContext, labFoldersFor } from "../../cluster/context/context.ts";
import { checkSecrets } from "../../cluster/context/current-secrets.ts";
import { ensureTerraform } from "../../cluster/context/prerequisites.ts";
import { needsTerraform } from "../../cluster/context/programs.ts";
import { loadCastle } from "../../cluster/context/spec-file.ts";
import {
  assertConfigsValid,
  assertNoMistakes,
  validateConfigsIfPossible,
} from "../../cluster/context/validate-configs.ts";
import type { CastleError } from "../../support/errors/castle-error.ts";
import { isFailure } from "../../support/errors/failure.ts";
import { runStep } from "../../support/journal/step.ts";
import { readKeptDisks } from "../../lab/kept-data.ts";
import { formatShownPlan } from "../../cluster/infrastructure/effects.ts";
import { assertNoCaRotation } from "../../cluster/infrastructure/ca-rotation.ts";
import { listLabDifferences } from "../../cluster/infrastructure/lab.ts";
import type { PlatformPlan } from "../../cluster/platform/gitops/plan.ts";
import { omitMissingImages } from "../../cluster/platform/missing-images.ts";
import { listCreations, planUp } from "../../features/up/effects.ts";
import {
  type CastlePlan,
  hasChanges,
  type NodePlan,
  planCastle,
  planNewCastle,
} from "../../features/up/plan.ts";
import { describeChange, type PlanSummary, type ResourceChange } from "../../clients/machines/plan.ts";
import { inspectCastle, type OpenedRun } from "../../cluster/change/change-castle.ts";
import { type ChangeReview, reviewPlan } from "../../cluster/change/review.ts";
import { reviewValues } from "../../cluster/change/values.ts";
import { assertVersionsAllowed, openVersionGuard } from "../../cluster/change/version-guard.ts";
import type { Castle } from "../../spec/castle.ts";
import { getLab } from "../../spec/lab.ts";
import { assertValuesSet } from "../../spec/locked-files.ts";
import { notes } from "../../spec/notes.ts";
import { type SpecWarning, warnings } from "../../spec/warnings.ts";
import type { Context } from "../context.ts";
import type { BudgetFlags, FileFlags, OutputFlags, RegistryFlags } from "../flags.ts";
import { createCommand, type ResultOf } from "../output.ts";

interface PlanFlags extends FileFlags, OutputFlags, RegistryFlags {
  readonly installTools: boolean;
}

export const showPlan = createCommand((context, flags: PlanFlags) => describePlan(context, flags));

export async function describePlan(
  context: Context,
  { file, installTools, ignoreBudgets, dryRun }: PlanFlags & BudgetFlags & { readonly dryRun?: boolean },
): Promise<ResultOf<"CastlePlan">> {
  const castleContext = await loadCastle(context, file);
  const { castle, report } = castleContext;
  // `castle plan` only reads, so it needs no consent to an untested release. A dry run refuses as `castle up` does.
  const effects = dryRun === true ? [RECONCILE] : [];
  assertVersionsAllowed(castleContext, { effects });
  assertValuesSet(castle);
  assertNoMistakes(castleContext);
  await checkSecrets(castleContext, { isBrief: false });
  const lab = getLab(castle)?.lab;
  // A lab that is not up is planned without Terraform.
  if (needsTerraform(castle) && (installTools || lab === undefined))
    await ensureTerraform(context, installTools);
  if (lab === undefined) await assertConfigsValid(castleContext);
  const unchecked = lab === undefined ? [] : await validateConfigsIfPossible(castleContext);
  return inspectCastle(castleContext, { overwrite: false }, async (opened) => {
    await (await openVersionGuard(castleContext, opened))(effects);
    const values = { ...(await reviewValues(castleContext, opened, [RECONCILE])), refusals: [] };
    // A dry run prints these lines with its plan.
    const remarks = { unchecked, valueLines: dryRun === true ? [] : formatShownPlan(values) };
    if (opened === undefined) {
      const kept = lab === undefined ? [] : await readKeptDisks(labFoldersFor(context, lab), castle.name);
      context.showPlan?.({
        ...values,
        effects: [...listCreations(castle.nodes), RECONCILE, ...values.effects],
      });
      return formatPlan(castle, planNewCastle(castle, kept), true, remarks);
    }
    const run = await omitMissingImages(opened);
    const step = { id: "plan", title: "Configuration compared with hypervisor and nodes" };
    const { plan, volumes } = await runStep(report, step, async () => {
      const review = await reviewUp(castleContext, { ...opened, ignoredBudgets: ignoreBudgets });
      const {
        refusals: [refusal],
        differences = [],
      } = review;
      const volumes = review.effects.filter((effect) => "claim" in effect);
      // Until the rotation has finished, the nodes cannot be compared with the stored CAs.
      if (refusal?.code === "lifecycle/unfinished") await assertNoCaRotation(run);
      const compared = await planCastle(run).catch((error: unknown) => {
        // `up` would not get as far as this failure.
        throw isFailure(error) ? (refusal ?? error) : error;
      });
      const remarked = [...(compared.machines.notes ?? []), ...(dryRun === true ? [] : differences)];
      const plan = addRefusal({ ...compared, machines: { ...compared.machines, notes: remarked } }, refusal);
      return { plan, volumes, detail: hasChanges(plan) || volumes.length > 0 ? "differs" : "no changes" };
    });
    const volumeLines = dryRun === true ? [] : formatShownPlan({ effects: volumes, refusals: [], notes: [] });
    const valueLines = [...volumeLines, ...remarks.valueLines];
    return formatPlan(run.castle, plan, false, { unchecked, valueLines, changesVolumes: volumes.length > 0 });
  });
}

const RECONCILE = { kind: "reconcile" } as const;

/** The same plan and guards as in `castle up`. */
async function reviewUp(context: CastleContext, run: OpenedRun): Promise<ChangeReview> {
  const plan = await planUp(run);
  const review = await reviewPlan(context, run, { ...plan, effects: [...plan.effects, RECONCILE] });
  context.showPlan?.(review);
  return review;
}

/** Adds a guard's refusal, unless the comparison already explains why `up` would stop. */
function addRefusal(plan: CastlePlan, refusal: CastleError | undefined): CastlePlan {
  const { machines, faults } = plan;
  if (refusal === undefined || machines.refusal !== undefined || faults.length > 0) return plan;
  const reason = [refusal.message, refusal.hint ?? []].flat().join("; ");
  return { ...plan, machines: { ...machines, refusal: reason, clean: false } };
}

interface Remarks {
  readonly unchecked: readonly SpecWarning[];
  readonly valueLines: readonly string[];
  readonly changesVolumes?: boolean;
}

function formatPlan(
  castle: Castle,
  plan: CastlePlan,
  labMissing: boolean,
  { unchecked, valueLines, changesVolumes }: Remarks,
): ResultOf<"CastlePlan"> {
  const { machines, faults, nodes, platform, backupSchedule, podNetwork = [], bootstrap = [] } = plan;
  const { creates, updates, replaces, destroys, adopts, refusal, foreignDevices = [] } = machines;
  const lab = getLab(castle)?.lab;
  const standIns = lab === undefined ? [] : listLabDifferences(castle);
  const specWarnings = [...warnings(castle), ...unchecked];
  const specNotes = [...(machines.notes ?? []), ...notes(castle)];
  const differs = [labMissing, changesVolumes, hasChanges(plan)].includes(true);
  return {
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
      ...(platform === undefined ? {} : { platform }),
      warnings: specWarnings,
      notes: specNotes,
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
      ...specWarnings.flatMap(warningLines),
      ...valueLines,
      ...specNotes.map((note) => `  · ${note}`),
      ...(standIns.length === 0 ? [] : ["", "Simulated in the lab:"]),
      ...standIns.map((standIn) => `  · ${standIn}`),
    ].join("\n"),
    exit: differs ? 3 : 0,
  };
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

function warningLines({ message, hint }: SpecWarning): readonly string[] {
  return [`  ! ${message}`, ...(hint === undefined ? [] : [`    ${hint}`])];
}
