import { ignoreFailure } from "../../support/errors/failure.ts";
import { assertBootable, selectLabVersions } from "../../lab/host-kernel.ts";
import { listContainers } from "../../spec/driver.ts";
import { minorOf, type Versions } from "../../spec/versions.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import type { ClusterAccess } from "../../cluster/infrastructure/cluster-access.ts";
import { findKnownBreakages } from "./breakages.ts";
import type { RunningNode } from "./components.ts";
import { planDeviceChanges } from "./guest-agent.ts";
import { createEmptyStep, kubernetesVersions, solvePath, type UpgradeStep } from "./path.ts";
import { newestRelease, releasesFor } from "./releases.ts";
import { readRunningNodes } from "./running-versions.ts";
import { addReinstallation, findOtherSchematics } from "./schematics.ts";
import { isOlder } from "../../support/version.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { DeviceChanges } from "./documents.ts";

export interface UpgradePlan {
  /** The oldest versions that run now. */
  readonly running: Versions;
  readonly targets: Versions;
  readonly steps: readonly PlannedStep[];
  readonly agentDevices: DeviceChanges;
}

export interface PlannedStep {
  readonly step: UpgradeStep;
  /** A rough estimate. */
  readonly minutes: number;
  readonly breakages: readonly string[];
}

/**
 * Plans the upgrade from the running versions, without changing anything.
 * @param renderInstallers the image that each node installs a version of Talos from, by node
 * @throws CastleError lifecycle/upgrade-order, lifecycle/not-raised, …
 */
export async function planUpgrade(
  run: Pick<CastleRun, "castle" | "signal">,
  access: Pick<ClusterAccess, "clients" | "api">,
  wanted: Partial<Versions>,
  renderInstallers: (talos: string) => Promise<ReadonlyMap<string, string>>,
): Promise<UpgradePlan> {
  const { castle } = run;
  const nodes = await readRunningNodes(run, access);
  const releases = releasesFor(castle.hypervisor);
  const spec = { talos: castle.talos.version, kubernetes: castle.kubernetes.version };
  const sharesKernel = listContainers(castle).length > 0;
  const newest = sharesKernel ? selectLabVersions() : newestRelease(releases);
  const targets = chooseTargets({ nodes, spec, newest }, wanted);
  const { talos } = targets;
  if (sharesKernel)
    assertBootable(
      talos,
      () => `run castle upgrade --talos ${newest.talos} --kubernetes ${newest.kubernetes}`,
    );
  const path = solvePath(nodes, targets, releases);
  // A patch that pins another image is reported when it blocks a step.
  const images = (await renderInstallers(talos).catch(ignoreFailure)) ?? new Map<string, string>();
  const others = await findOtherSchematics({ run, clients: access.clients }, images);
  const due = addReinstallation(path, nodes, { others, talos });
  const steps = due.map((step) => ({
    step,
    minutes: estimateMinutes(step),
    breakages: changesMinor(step) ? findKnownBreakages(step.product, step.to) : [],
  }));
  const agentDevices = await planDeviceChanges(run, access.clients, due);
  return { running: findOldest(nodes), targets, steps, agentDevices };
}

function changesMinor({ from, to }: UpgradeStep): boolean {
  return from.some((version) => minorOf(version) < minorOf(to));
}

/** The oldest versions of these nodes. */
export function findOldest(nodes: readonly RunningNode[]): Versions {
  return {
    talos: oldestOf(nodes.map(({ talos }) => talos)),
    kubernetes: oldestOf(kubernetesVersions(nodes)),
  };
}

/**
 * Steps whose nodes are all upgraded, but whose final work may have been interrupted: those not yet recorded in
 * castle.yaml, and the last Kubernetes step, because castle.yaml may have specified the target from the start. These
 * steps have no nodes.
 */
export function listUnfinishedSteps(
  { castle }: Pick<CastleRun, "castle">,
  { running, steps }: UpgradePlan,
): readonly UpgradeStep[] {
  return (["talos", "kubernetes"] as const)
    .filter((product) =>
      steps.length === 0
        ? product === "kubernetes" || castle.talos.version !== running.talos
        : isOlder(castle[product].version, running[product]),
    )
    .map((product) => createEmptyStep(product, running[product]));
}

function oldestOf(versions: readonly string[]): string {
  return versions.reduce((one, other) => (isOlder(other, one) ? other : one));
}

interface KnownVersions {
  readonly nodes: readonly RunningNode[];
  /** The versions in castle.yaml. */
  readonly spec: Versions;
  readonly newest: Versions;
}

/**
 * The target versions: the requested ones, with the spec's version for any that is omitted. If none is requested, the
 * versions in castle.yaml if the user has set them to newer ones than are running; otherwise the latest.
 */
export function chooseTargets(
  { nodes, spec, newest }: KnownVersions,
  { talos, kubernetes }: Partial<Versions>,
): Versions {
  if (talos !== undefined || kubernetes !== undefined) {
    return { talos: talos ?? spec.talos, kubernetes: kubernetes ?? spec.kubernetes };
  }
  const isEdited =
    nodes.some((node) => isOlder(node.talos, spec.talos)) ||
    kubernetesVersions(nodes).some((version) => isOlder(version, spec.kubernetes));
  if (isEdited) return spec;
  return {
    talos: isOlder(newest.talos, spec.talos) ? spec.talos : newest.talos,
    kubernetes: isOlder(newest.kubernetes, spec.kubernetes) ? spec.kubernetes : newest.kubernetes,
  };
}

/** Minutes for a node to be drained, to boot its new system and to be healthy again. */
const TALOS_NODE_MINUTES = 4;
/** Minutes for a component of Kubernetes to restart and to be ready. */
const COMPONENT_MINUTES = 0.5;

function estimateMinutes(step: UpgradeStep): number {
  return step.product === "talos"
    ? step.nodes.length * TALOS_NODE_MINUTES
    : Math.ceil(step.components.length * COMPONENT_MINUTES);
}

/** @throws CastleError command/usage */
export function selectSteps(
  { steps, targets }: UpgradePlan,
  until: string | undefined,
): readonly UpgradeStep[] {
  const all = steps.map(({ step }) => step);
  if (until === undefined) return all;
  const last = all.findIndex(({ id }) => id === until);
  if (last !== -1) return all.slice(0, last + 1);
  if (isDone(until, targets)) return [];
  throw new CastleError("command/usage", {
    message: `This upgrade has no step ${until}, only ${all.map(({ id }) => id).join(", ") || "none"}`,
    hint: "castle upgrade --dry-run shows the steps",
  });
}

/** A step toward the targets that is no longer in the plan has already been completed. */
function isDone(id: string, targets: Versions): boolean {
  const [, product, minor] = /^(talos|kubernetes)-1\.(\d+)$/.exec(id) ?? [];
  if (product !== "talos" && product !== "kubernetes") return false;
  return Number(minor) <= minorOf(targets[product]);
}
