import { diagnoseNamespace } from "../../cluster/examination/diagnose-namespace.ts";
import { POD_SECURITY_FIX } from "../../cluster/examination/rules/pod-security.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { listUnreadyPods } from "../../clients/kubernetes/unready-pods.ts";
import { readClusterObjects, type ClusterObjects } from "../../cluster/platform/apps/cluster-objects.ts";
import { describeApps } from "../../cluster/platform/apps/list-apps.ts";
import { type AppRun, waitInStep } from "./app-run.ts";
import type { RuleFinding } from "../../manifests/read/finding.ts";

const DIAGNOSIS_INTERVAL_MS = 3_000;
/** The failed pods of an earlier version stay until the new ones are ready. */
const EARLIER_FAILURE_MS = 30_000;

export function diagnoseApp({ api, castle, name, signal }: AppRun): Promise<readonly RuleFinding[]> {
  return diagnoseNamespace(api, { namespace: name, castle, signal });
}

export interface ReadyWorkloads {
  readonly detail: string;
  readonly version: string | undefined;
  readonly objects: ClusterObjects;
}

/**
 * Waits until the release and the workloads are ready.
 * @param earlier the failures before the change
 * @throws CastleError app/failed as soon as the cause is known, app/timed-out
 */
export function waitUntilReady(
  run: AppRun,
  earlier: readonly { readonly message: string }[],
): Promise<ReadyWorkloads> {
  const { api, castle, name, folder, signal } = run;
  let startedAt = performance.now();
  let diagnosedAt = startedAt;
  let pods = "";
  return waitInStep(run, { id: "app-ready", title: "Ready" }, async () => {
    const objects = await readClusterObjects(api, signal);
    // Certificates have their own wait.
    const app = describeApps({ ...objects, certificates: [] }, castle).find((one) => one.folder === folder);
    if (app?.state === "ready")
      return { result: { detail: app.version ?? "", version: app.version, objects } };
    if (performance.now() - diagnosedAt >= DIAGNOSIS_INTERVAL_MS) {
      const unready = await listUnreadyPods(api, signal, name);
      if (unready.some(({ cause }) => cause === "creating")) startedAt = performance.now();
      const ignored = performance.now() - startedAt < EARLIER_FAILURE_MS ? earlier : [];
      const found = (await diagnoseApp(run)).find(
        ({ message }) => !ignored.some((one) => one.message === message),
      );
      if (found !== undefined) {
        const next = `${folder} stays in Git: correct the files or the flags and run the command again, or undo it: castle app remove ${name}`;
        throw new CastleError("app/failed", {
          message: [`${found.object}: ${found.message}`, ...found.evidence].join("\n    "),
          hint: [
            found.fix === POD_SECURITY_FIX
              ? `${found.fix}; for a chart that you trust: --pod-security privileged`
              : found.fix,
            next,
          ]
            .filter(Boolean)
            .join("\n  → "),
        });
      }
      const pod = unready.find(({ owner }) => owner !== undefined);
      pods =
        pod === undefined
          ? ""
          : ` (${pod.hasStarted ? "it is running but fails its readiness probe; is the port right?" : pod.reason})`;
      diagnosedAt = performance.now();
    }
    return { message: `${app?.message ?? app?.state ?? "Flux does not list it"}${pods}` };
  });
}
