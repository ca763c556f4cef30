import { CastleError } from "../../../errors/castle-error.ts";
import { ignoreSilentApi } from "../../../errors/failure.ts";
import { adviseOnFailure } from "../../../gitops/flux-client.ts";
import { runStep } from "../../../journal/step.ts";
import type { KubernetesApi } from "../../../kubernetes/api.ts";
import { poll } from "../../../support/poll.ts";
import type { CastleRun } from "../../castle-run.ts";
import type { AppChanges } from "./app-changes.ts";
import { type AppObject, formatObject, isFolderRelease, readAppObjects } from "./app-objects.ts";
import { AppProgress, type Obstacle } from "./app-progress.ts";
import { describeCommand } from "./flux-wait.ts";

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
  const checkAll = async (objects: readonly AppObject[], all: readonly AppObject[], isLast: boolean) =>
    (await Promise.all(objects.map((one) => progress.check(one, all, isLast)))).filter(
      (one) => one !== undefined,
    );
  const checkApps = async (all: readonly AppObject[], isLast: boolean) => {
    const apps = changes.listKustomizations(all).map(async (app) => {
      const obstacle = await progress.check(app, all, isLast);
      return obstacle === undefined ? checkAll(changes.listReleases(app, all), all, isLast) : [obstacle];
    });
    const leftovers = changes
      .listRemoved(all)
      .flatMap((app) => changes.listReleases(app, all))
      .filter(({ metadata }) => metadata.deletionTimestamp !== undefined);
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
  findObstacles: (all: readonly AppObject[]) => Promise<readonly Obstacle[]>,
): Promise<readonly AppObject[]> {
  let last = "the Kubernetes API does not respond";
  const check = async () => {
    const all = await readAppObjects(api, signal);
    const obstacles = await findObstacles(all);
    if (obstacles.length === 0) return all;
    const failed = obstacles.find(({ state }) => state === "failed");
    if (failed !== undefined) {
      const object = formatObject(failed.object);
      throw new CastleError("kubernetes/not-ready", {
        message: `An application failed: ${object} is not Ready: ${failed.words}`,
        hint: adviseOnFailure(failed.words) ?? describeCommand(object),
        details: { object },
      });
    }
    const message = obstacles.map(({ object, words }) => `${formatObject(object)}: ${words}`).join("; ");
    if (message !== last) report({ type: "progress", id: STEP.id, message });
    last = message;
    return undefined;
  };
  return poll(() => check().catch(ignoreSilentApi), {
    interval: 250,
    maxInterval: 1_500,
    timeout,
    signal,
    onTimeout: () =>
      new CastleError("kubernetes/timed-out", {
        message: `Flux did not finish reconciling the applications within ${timeout / 1000} s: ${last}`,
        hint: "castle doctor shows the cause",
      }),
  });
}
