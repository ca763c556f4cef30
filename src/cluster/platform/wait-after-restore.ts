import { CastleError } from "../../support/errors/castle-error.ts";
import { runStep } from "../../support/journal/step.ts";
import { waitForWorkloads } from "../../clients/kubernetes/unready-workloads.ts";
import { isRoot, SYNC_NAME } from "../../manifests/platform/flux-sync.ts";
import { siteNamespace } from "../../manifests/platform/site-names.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import { withApiRetry } from "../infrastructure/cluster-access.ts";
import { type FluxWatcher, waitForKustomizations } from "./flux/flux-wait.ts";

/**
 * Waits for the components of a restored cluster. One that fails is only a warning, because the cause may be a workload
 * that cannot start, such as a site without its image or the user's admission webhook.
 * @returns whether all of them run
 */
export async function waitAfterRestore(
  run: Pick<CastleRun, "castle" | "report" | "signal" | "timeout">,
  watcher: FluxWatcher,
  components: readonly string[],
): Promise<boolean> {
  const { castle, report, signal, timeout } = run;
  const waitFor = async (name: string) => {
    try {
      await waitForKustomizations(run, watcher, [name]);
      return true;
    } catch (error) {
      if (
        !(error instanceof CastleError && ["kubernetes/not-ready", "platform/stalled"].includes(error.code))
      )
        throw error;
      report({ type: "warning", message: error.message, hint: "after fixing the cause: castle up" });
      return false;
    }
  };
  // It defines the others.
  if (!(await waitFor(components.find(isRoot) ?? SYNC_NAME))) return false;
  const others = components.filter((name) => !isRoot(name) && name !== "sites");
  if ((await Promise.all(others.map(waitFor))).includes(false)) return false;
  if (!components.includes("sites")) return true;
  const namespaces = (castle.sites ?? []).map(({ name }) => siteNamespace(name));
  const { incomplete } = await runStep(report, { id: "site-pods", title: "Site pods" }, async () => {
    const unready = await withApiRetry(run, () =>
      waitForWorkloads(watcher.api, { namespaces, signal, timeout }),
    );
    const names = unready.map(({ namespace, name }) => `${namespace}/${name}`).join(", ");
    return { incomplete: unready.length > 0, detail: names === "" ? "ready" : `not ready: ${names}` };
  });
  return !incomplete && waitFor("sites");
}
