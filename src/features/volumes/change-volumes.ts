import type { ChangeFlags, Reviewed } from "../../cluster/change/change.ts";
import { withKubernetesApi } from "../../cluster/secrets/access.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { fetchSecrets } from "../../cluster/secrets/current-secrets.ts";
import { openSecretStore } from "../../cluster/secrets/secret-store.ts";
import { assertHasStorage } from "../../cluster/backup/volumes/inspect-volumes.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import type { ChangePlan } from "../../cluster/plan/change-plan.ts";
import { listStorageNodes } from "../../spec/workload-nodes.ts";
import { type Overview, readOverview } from "../../cluster/backup/volumes/overview.ts";
import type { VolumeAccess } from "../../cluster/backup/volumes/stop-workloads.ts";
import { runChange } from "../../cluster/change/run-change.ts";

interface VolumeChange<P> {
  readonly verb: string;
  /** It also works without data disks. */
  readonly isForAnyClass?: boolean;
  readonly plan: (access: VolumeAccess, overview: Overview) => P | Promise<P>;
  readonly apply: (access: VolumeAccess, plan: P, run: CastleRun) => Promise<unknown>;
}

/** `runChange` for the volumes on the data disks. @throws CastleError volume/no-storage, lifecycle/not-raised */
export async function changeVolumes<P extends ChangePlan>(
  context: CastleContext,
  flags: ChangeFlags,
  { verb, isForAnyClass, plan, apply }: VolumeChange<P>,
): Promise<Reviewed<P>> {
  if (isForAnyClass !== true) assertHasStorage(context.castle);
  await fetchSecrets(context);
  // A plan refers to the movers through this client, so it stays open until the plan has been applied.
  return withKubernetesApi(context, openSecretStore(context), (api) =>
    runChange(context, flags, {
      verb,
      plan: async ({ castle, report, signal }) => {
        const nodes = listStorageNodes(castle).map(({ name }) => name);
        return plan({ api, report, signal }, await readOverview(api, { nodes, measure: true, signal }));
      },
      apply: (run, planned) => apply({ api, report: run.report, signal: run.signal }, planned, run),
    }),
  );
}
