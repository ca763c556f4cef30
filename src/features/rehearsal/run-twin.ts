import { decryptBackup } from "../../cluster/backup/find-backups.ts";
import { inspectCastle } from "../../cluster/change/change-castle.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { collectProblems, readHostMemory } from "../../cluster/hypervisor/preflight.ts";
import { asSubsteps, type Report, runStep } from "../../support/journal/step.ts";
import { assertBootable } from "../../lab/host-kernel.ts";
import { findReleases } from "../../parts/releases.ts";
import { requireApi, withClusterAccess } from "../../cluster/infrastructure/cluster-access.ts";
import { describeCoverage, rehearseUpgrade } from "./rehearse.ts";
import { listImages } from "./supply-images.ts";
import { matches, surveyClaims } from "../../cluster/backup/volumes/selection.ts";
import { ALL_CLAIMS } from "../../spec/defaults.ts";
import type { Api } from "../../clients/kubernetes/model/read.ts";
import { planTwin, prepareHost, withTwin } from "./twin.ts";
import { createTwinSpec } from "./twin-spec.ts";
import type { UpgradePlan } from "../upgrade/plan.ts";
import { runWithVersions } from "../upgrade/versions-edit.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { takeCompleteBackup } from "../upgrade/backup.ts";
import { createUpgradeTools } from "../upgrade/tools.ts";
import { assertTwinFits, measurePodMemory } from "./twin-memory.ts";
import { readWorkloads } from "./workloads.ts";
import { isUntested } from "../../spec/untested.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { Rehearsal } from "../upgrade/documents.ts";

interface RehearsalOptions {
  readonly plan: Pick<UpgradePlan, "running" | "targets">;
  readonly until: string | undefined;
  /** The worker that the upgrade adds: the twin has it from the beginning. */
  readonly spare: CastleNode | undefined;
  readonly ignoredBudgets: readonly string[] | undefined;
  /** The claims that get their data; undefined: all, if that is possible. */
  readonly volumes: readonly string[] | undefined;
  /** Milliseconds. */
  readonly timeout: number | undefined;
}

/**
 * Creates a twin from a fresh backup and runs the whole upgrade on it. The real cluster is only read.
 * @throws CastleError lab/not-root, lab/kernel-too-old, parts/…
 */
export async function rehearseOnTwin(
  context: CastleContext,
  { plan, until, spare, ignoredBudgets, volumes, timeout }: RehearsalOptions,
): Promise<Rehearsal> {
  if (isUntested(plan.targets)) {
    throw new CastleError("lab/version", {
      message: `A lab has no release as new as Talos ${plan.targets.talos} with Kubernetes ${plan.targets.kubernetes}`,
      hint: "update castle, or upgrade without --rehearse",
    });
  }
  assertBootable(findReleases(plan.targets).talos, () => "upgrade without --rehearse");
  const { castle, signal } = context;
  const nodes = spare === undefined ? castle.nodes : [...castle.nodes, spare];
  const spec = createTwinSpec({ ...castle, nodes }, findReleases(plan.running));
  await prepareHost(context, spec);
  const step = { id: "rehearsal", title: "Rehearsal on a twin in a lab" };
  return runStep(context.report, step, async () => {
    // The backup is the real cluster's, and so are its warnings.
    const real = { ...context, report: asSubsteps(step.id, context.report) };
    const own = { ...context, report: reportTwin(context.report) };
    const { location, images, workloads } = await inspectCastle(real, {}, async (run) => {
      if (run === undefined) throw new Error("the cluster answered a moment ago");
      return withClusterAccess(run, async (access) => {
        const api = requireApi(castle.name, access.api);
        const used = await measurePodMemory(context, api);
        const fix = "upgrade without --rehearse";
        assertTwinFits(spec, used, fix, readHostMemory());
        for (const { message } of await collectProblems(() => assertTwinFits(spec, used, fix)))
          context.report({ type: "warning", message });
        if (volumes !== undefined) await assertClaimsExist(api, volumes, signal);
        return {
          workloads: [...(await readWorkloads(api, signal)).keys()],
          location: await takeCompleteBackup(real, runWithVersions(run, plan.running)),
          images: await listImages(api, signal),
        };
      });
    });
    const backup = await decryptBackup(own, location);
    const hint = "restore less data with --volumes NAMESPACE/CLAIM or --volumes none";
    const planned = await planTwin(own, {
      backup,
      storage: location.storage,
      spec,
      isUpgrade: true,
      isDataOptional: volumes === undefined,
      hint,
      volumes: volumes ?? [ALL_CLAIMS],
    });
    const options = { command: "upgrade --rehearse", installTools: false, timeout };
    const rehearsal = await withTwin(own, { ...planned, images }, options, (twin) =>
      rehearseUpgrade(
        { ...twin, run: { ...twin.run, ignoredBudgets } },
        {
          workloads,
          targets: findReleases(plan.targets),
          until,
          tools: createUpgradeTools(twin.context, undefined),
        },
      ),
    );
    const { findings, objects } = rehearsal;
    return {
      ...rehearsal,
      incomplete: findings.length > 0,
      detail: `${describeCoverage(rehearsal)}, ${objects} objects, ${findings.length} findings`,
    };
  });
}

/** Labels the twin's warnings, so that they are not mistaken for the real cluster's. */
export function reportTwin(report: Report): Report {
  const substeps = asSubsteps("rehearsal", report);
  return (event) =>
    substeps(event.type === "warning" ? { ...event, message: `On the twin: ${event.message}` } : event);
}

/** @throws CastleError volume/not-found */
async function assertClaimsExist(api: Api, entries: readonly string[], signal: AbortSignal): Promise<void> {
  const claims = await surveyClaims(api, undefined, signal);
  const unknown = entries.find((entry) => !claims.some((claim) => matches(entry, claim)));
  if (unknown === undefined) return;
  throw new CastleError("volume/not-found", {
    message: `No claim matches --volumes ${unknown}`,
    hint: "castle volumes lists them",
  });
}
