import { CastleError } from "../../../support/errors/castle-error.ts";
import { AppProgress, listFluxObjects, type AppFinding } from "../../../clients/flux/app-progress.ts";
import type { FluxObject } from "../../../clients/flux/model.ts";
import { adviseOnFailure } from "../../../clients/flux/readiness.ts";
import { waitForFlux } from "../../../clients/flux/wait.ts";
import { runStep } from "../../../support/journal/step.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { isTerminating } from "../../../clients/kubernetes/model/meta.ts";
import { objectName } from "../../../clients/kubernetes/object.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { type AppChanges, isFolderRelease } from "./app-changes.ts";
import { describeCommand } from "./stalled-workloads.ts";

type WaitRun = Pick<CastleRun, "signal" | "timeout" | "report">;

const STEP = { id: "applications", title: "Flux: applications" };

/**
 * Waits until Flux has applied or removed the applications that a fetched push affects, with their HelmReleases.
 * @returns the names of their Kustomizations
 * @throws CastleError kubernetes/not-ready with Flux's message, kubernetes/timed-out
 */
export async function waitForApps(
  run: WaitRun,
  api: KubernetesApi,
  changes: AppChanges,
): Promise<{ readonly applied: readonly string[]; readonly removed: readonly string[] }> {
  if (changes.listSources().length === 0) return { applied: [], removed: [] };
  const progress = new AppProgress(api, run.signal);
  const checkAll = async (objects: readonly FluxObject[], all: readonly FluxObject[], isLast: boolean) =>
    (await Promise.all(objects.map((one) => progress.check(one, all, isLast)))).filter(
      (one) => one !== undefined,
    );
  const checkApps = async (all: readonly FluxObject[], isLast: boolean) => {
    const apps = changes.listKustomizations(all).map(async (app) => {
      const finding = await progress.check(app, all, isLast);
      return finding === undefined ? checkAll(changes.listReleases(app, all), all, isLast) : [finding];
    });
    const leftovers = changes
      .listRemoved(all)
      .flatMap((app) => changes.listReleases(app, all))
      .filter(isTerminating);
    return (await Promise.all([...apps, checkAll(leftovers, all, isLast)])).flat();
  };
  return runStep(run.report, STEP, async () => {
    await waitUntilClear(run, api, (all) =>
      checkAll(changes.changesFolders(all) ? all.filter(isFolderRelease) : [], all, true),
    );
    const objects = await waitUntilClear(run, api, async (all) => {
      const found = await checkApps(all, false);
      return found.length > 0 && found.every(({ state }) => state === "dependent")
        ? checkApps(all, true)
        : found;
    });
    const applied = changes.listKustomizations(objects).map(({ metadata }) => metadata.name);
    const removed = changes.listRemoved(objects).map(({ metadata }) => metadata.name);
    return { applied, removed, detail: [...applied, ...removed].join(", ") };
  });
}

function waitUntilClear(
  { signal, timeout, report }: WaitRun,
  api: KubernetesApi,
  listFindings: (all: readonly FluxObject[]) => Promise<readonly AppFinding[]>,
): Promise<readonly FluxObject[]> {
  const observe = async () => {
    const all = await listFluxObjects(api, signal);
    const findings = await listFindings(all);
    if (findings.length === 0) return { result: all };
    const failed = findings.find(({ state }) => state === "failed");
    if (failed !== undefined) {
      const object = objectName(failed.object);
      throw new CastleError("kubernetes/not-ready", {
        message: `An application failed: ${object} is not Ready: ${failed.words}`,
        hint: adviseOnFailure(failed.words) ?? describeCommand(failed.object),
        details: { object },
      });
    }
    return { message: findings.map(({ object, words }) => `${objectName(object)}: ${words}`).join("; ") };
  };
  return waitForFlux(observe, {
    interval: 250,
    maxInterval: 1_500,
    timeout,
    signal,
    onProgress: (message) => report({ type: "progress", id: STEP.id, message }),
    onUnreachable: () => undefined,
    onTimeout: (last = "the Kubernetes API does not respond") =>
      new CastleError("kubernetes/timed-out", {
        message: `Flux did not finish reconciling the applications within ${timeout / 1000} s: ${last}`,
        hint: "castle doctor shows the cause",
      }),
  });
}
