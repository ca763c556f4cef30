import { openStoredBackup } from "../../backup/rotated-secrets.ts";
import { readBackup } from "../../context/backups.ts";
import { inspectCastle } from "../change/change-castle.ts";
import type { CastleContext } from "../../context/context.ts";
import { assertRoot } from "../../context/lab.ts";
import { openLabRegistry } from "../../context/platform-inputs.ts";
import { loadUserIdentity } from "../../context/secret-store.ts";
import { openRegistry } from "../../image/open-registry.ts";
import { asSubsteps, type Report, runStep } from "../../journal/step.ts";
import { assertBootable, assertRunsCilium } from "../../lab/host-kernel.ts";
import { findReleases } from "../../parts/releases.ts";
import type { Infrastructure } from "../../lifecycle/infrastructure.ts";
import { requireApi, withClusterAccess } from "../../lifecycle/infrastructure/cluster-access.ts";
import { describeCoverage, type Rehearsal, rehearseUpgrade } from "./rehearse.ts";
import { listImages, type OpenRegistry, supplyImages } from "./supply-images.ts";
import { createTwinSpec } from "./twin-spec.ts";
import type { UpgradePlan } from "../upgrade/plan.ts";
import { runWithVersions } from "../upgrade/versions-edit.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { hasLabServices } from "../../spec/lab.ts";
import { withThrowawayCastle } from "../verify/throwaway-castle.ts";
import { takeCompleteBackup } from "../upgrade/backup.ts";
import { createUpgradeTools } from "../upgrade/tools.ts";
import { assertTwinFits, measurePodMemory } from "./twin-memory.ts";
import { readWorkloads } from "./workloads.ts";
import { isUntested } from "../../spec/untested.ts";
import { CastleError } from "../../errors/castle-error.ts";

interface RehearsalOptions {
  readonly plan: Pick<UpgradePlan, "running" | "targets">;
  readonly until: string | undefined;
  /** The worker that the upgrade adds: the twin has it from the beginning. */
  readonly spare: CastleNode | undefined;
  readonly ignoredBudgets: readonly string[] | undefined;
  /** Milliseconds. */
  readonly timeout: number | undefined;
}

/**
 * Creates a twin from a fresh backup and runs the whole upgrade on it. The real cluster is only read.
 * @throws CastleError lab/not-root, lab/kernel-too-old, parts/…
 */
export async function rehearseOnTwin(
  context: CastleContext,
  { plan, until, spare, ignoredBudgets, timeout }: RehearsalOptions,
): Promise<Rehearsal> {
  if (isUntested(plan.targets)) {
    throw new CastleError("lab/version", {
      message: `A lab has no release as new as Talos ${plan.targets.talos} with Kubernetes ${plan.targets.kubernetes}`,
      hint: "update castle, or upgrade without --rehearse",
    });
  }
  assertRoot(context);
  assertBootable(findReleases(plan.targets).talos, () => "upgrade without --rehearse");
  const { castle, signal } = context;
  if (castle.network.cni === "cilium") await assertRunsCilium();
  const nodes = spare === undefined ? castle.nodes : [...castle.nodes, spare];
  const spec = createTwinSpec({ ...castle, nodes }, findReleases(plan.running));
  const step = { id: "rehearsal", title: "Rehearsal on a twin in a lab" };
  return runStep(context.report, step, async () => {
    const report = reportTwin(context.report);
    const own = { ...context, report };
    const { location, images, source, workloads } = await inspectCastle(own, {}, async (run) => {
      if (run === undefined) throw new Error("the cluster answered a moment ago");
      return withClusterAccess(run, async (access) => {
        const api = requireApi(castle.name, access.api);
        assertTwinFits(spec, await measurePodMemory(context, api));
        return {
          workloads: [...(await readWorkloads(api, signal)).keys()],
          location: await takeCompleteBackup(own, runWithVersions(run, plan.running)),
          images: await listImages(api, signal),
          source: chooseSource(own, run.infrastructure),
        };
      });
    });
    const { name } = location;
    const backup = await openStoredBackup(
      location,
      await readBackup(location),
      await loadUserIdentity(own, name),
    );
    const options = {
      castle: spec,
      folder: "twin",
      command: "upgrade --rehearse",
      verb: "rehearse",
      installTools: false,
      timeout,
    };
    const rehearsal = await withThrowawayCastle(own, options, async (run, twin) => {
      const { lost } = await runStep(
        report,
        { id: "twin-images", title: "Images for the twin" },
        async () => {
          const lab = await openLabRegistry(run.infrastructure, castle.network, signal);
          const lost = await supplyImages(run, images, { source, lab });
          return { lost, incomplete: lost.length > 0, detail: `${images.length} images` };
        },
      );
      const found = await rehearseUpgrade(
        { ...run, ignoredBudgets },
        {
          backup,
          workloads,
          targets: findReleases(plan.targets),
          until,
          tools: createUpgradeTools(twin, undefined),
        },
      );
      return { ...found, findings: [...lost, ...found.findings] };
    });
    const { findings, objects } = rehearsal;
    return {
      ...rehearsal,
      incomplete: findings.length > 0,
      detail: `${describeCoverage(rehearsal)}, ${objects} objects, ${findings.length} findings`,
    };
  });
}

/** Labels the twin's warnings, so that they are not mistaken for the real cluster's. */
function reportTwin(report: Report): Report {
  const substeps = asSubsteps("rehearsal", report);
  return (event) =>
    substeps(event.type === "warning" ? { ...event, message: `On the twin: ${event.message}` } : event);
}

/** Where the cluster's nodes pull from: a lab serves its own, loaded and public images as a mirror. */
function chooseSource(
  { castle, env: environment, signal }: CastleContext,
  infrastructure: Infrastructure,
): OpenRegistry {
  if (!hasLabServices(castle)) return async (image) => openRegistry(image, { environment });
  const registry = openLabRegistry(infrastructure, castle.network, signal);
  return async (image) => (await registry).asMirrorOf(image.registry);
}
