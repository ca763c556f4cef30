import { withKubernetesApi } from "../../cluster/secrets/access.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { examineCastle } from "../../cluster/examination/status/examine.ts";
import { openSecretStore } from "../../cluster/secrets/secret-store.ts";
import { judgeHealth } from "../../cluster/examination/health.ts";
import { runStep } from "../../support/journal/step.ts";
import { waitForWorkloads } from "../../clients/kubernetes/unready-workloads.ts";
import { findMissingWorkloads } from "./missing-workloads.ts";
import { withApiRetry } from "../../cluster/infrastructure/cluster-access.ts";
import { warnOfUnreadyApps } from "../../cluster/platform/flux/unready-apps.ts";
import { SELF_HEALING_CHECKS } from "../../cluster/up/health.ts";
import { tryPoll } from "../../support/poll.ts";
import { listConsumers } from "../../cluster/volumes/consumers.ts";
import type { VolumeLocation } from "../../manifests/platform/storage/layout.ts";
import { selectByClaim } from "../../cluster/volumes/persistent-volumes.ts";
import { waitForDatabases } from "./wait-for-databases.ts";
import type { MissingWorkload } from "./documents.ts";
import type { CheckResult } from "../../cluster/examination/documents.ts";

/** Milliseconds for each wait. Remaining problems are reported, but the restore has succeeded. */
const SETTLE_TIMEOUT_MS = 120_000;
/** The kubelet's maximum backoff for a failed mount. */
const MOUNT_BACKOFF_MS = 122_000;

/** The checks that may fail for as long as a workload cannot start. */
const WORKLOAD_CHECKS: ReadonlySet<string> = new Set(["workloads", "flux", "releases", "load-balancers"]);

/** Waiting never fixes these. */
const LASTING_CHECKS: ReadonlySet<string> = new Set([
  "backup-age",
  "backup-schedule",
  "data-disks",
  "volume-backups",
  "volume-holds",
]);

export interface RestoredHealth {
  readonly healthy: boolean;
  readonly workloads: readonly MissingWorkload[];
}

/** Waits for what recovers by itself after a restore, and reports the rest. */
export function checkRestoredCastle(
  context: CastleContext,
  volumes: readonly VolumeLocation[],
): Promise<RestoredHealth> {
  const { report, signal } = context;
  const wait = { signal, timeout: SETTLE_TIMEOUT_MS };
  return runStep(report, { id: "health", title: "castle health" }, () =>
    withKubernetesApi(context, openSecretStore(context), async (api) => {
      // First the system, because pods keep the status of the backup until their kubelet runs.
      await waitForChecks(context, (id) => SELF_HEALING_CHECKS.has(id) && !WORKLOAD_CHECKS.has(id));
      report({ type: "progress", id: "health", message: "waiting for the workloads" });
      const databases = await withApiRetry(wait, () => waitForDatabases(api, wait));
      const unready = await withApiRetry(wait, async () => {
        if (volumes.length === 0) return waitForWorkloads(api, wait);
        const mounting = (await listConsumers(api, signal))
          .filter(({ claim }) => selectByClaim(volumes, claim).length > 0)
          .map(({ claim, pod }) => `${claim.namespace}/${pod}`);
        return waitForWorkloads(api, { signal, mounting, timeout: SETTLE_TIMEOUT_MS + MOUNT_BACKOFF_MS });
      });
      const failing = await waitForChecks(context, (id) => unready.length === 0 && !LASTING_CHECKS.has(id));
      const healthy = judgeRestored(context, failing) && databases.length === 0;
      const workloads = await withApiRetry(wait, () => findMissingWorkloads(context, api, unready));
      await warnOfUnreadyApps(context, api, []);
      return {
        healthy,
        workloads: [...databases, ...workloads],
        incomplete: !healthy,
        detail: healthy ? "no problems" : "not healthy yet",
      };
    }),
  );
}

/**
 * Reports every failing check. Some are not the restore's fault: a claim was unprotected before, scheduled backups are
 * never verified, and none was taken while the cluster was down.
 * @returns whether no other check fails
 */
export function judgeRestored(
  { castle, report }: Pick<CastleContext, "castle" | "report">,
  failing: readonly CheckResult[],
): boolean {
  const isExcused = (id: string) =>
    id === "volume-backups" || (id === "backup-age" && castle.backup.schedule !== undefined);
  for (const { id, findings, unknown } of failing) {
    const prefix = isExcused(id) ? "" : `The check ${id} fails: `;
    for (const { object, message, fix = "castle doctor" } of findings)
      report({ type: "warning", message: `${prefix}${object}: ${message}`, hint: fix });
    if (unknown !== undefined)
      report({
        type: "warning",
        message: `The check ${id} has no result: ${unknown}`,
        hint: "castle health",
      });
  }
  return failing.every(({ id }) => isExcused(id));
}

/** @returns the checks that fail, including those that were not awaited */
async function waitForChecks(
  context: CastleContext,
  isAwaited: (id: string) => boolean,
): Promise<readonly CheckResult[]> {
  const { report, signal } = context;
  let failing: readonly CheckResult[] = [];
  await tryPoll(
    async () => {
      const { checks } = judgeHealth(await examineCastle(context, { thorough: false }));
      // Flux may take minutes to fetch all charts again, while the restored applications already run.
      // The jobs in Proxmox have nothing to do with a restore.
      failing = checks.filter(
        ({ id, verdict }) => verdict !== "healthy" && !["applications", "proxmox-jobs"].includes(id),
      );
      report({ type: "progress", id: "health", message: failing.map(({ title }) => title).join("; ") });
      return failing.some(({ id }) => isAwaited(id)) ? undefined : true;
    },
    { interval: 1_000, timeout: SETTLE_TIMEOUT_MS, signal },
  );
  return failing;
}
