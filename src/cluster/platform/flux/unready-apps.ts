import type { App } from "../apps/app.ts";
import { listApps } from "../apps/list-apps.ts";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";

/** The user's applications; undefined if they cannot be read, which never fails a command. */
export async function readApplications(
  { castle, signal }: Pick<CastleRun, "castle" | "signal">,
  api: KubernetesApi,
): Promise<readonly App[] | undefined> {
  return (await listApps(api, castle, signal).catch(ignoreFailure))?.filter(({ platform }) => !platform);
}

/**
 * Warns about the applications that are not ready now, without waiting for them.
 * @param states what counts besides a failure
 */
export async function warnOfUnreadyApps(
  run: Pick<CastleRun, "castle" | "signal" | "report">,
  api: KubernetesApi,
  states: readonly App["state"][] = ["not ready", "applying"],
): Promise<void> {
  const apps = (await readApplications(run, api)) ?? [];
  for (const { name, message } of apps.filter(({ state }) => state === "failed")) {
    run.report({
      type: "warning",
      message: `Application ${name} has failed: ${message}`,
      hint: "castle doctor",
    });
  }
  const unready = apps.filter(({ state }) => states.includes(state)).map(({ name }) => name);
  if (unready.length === 0) return;
  run.report({
    type: "warning",
    message: `Applications that are not ready yet: ${unready.join(", ")}`,
    hint: "castle app list shows their state; if this persists, run castle doctor",
  });
}
