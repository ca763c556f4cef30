import { withKubernetesApi } from "../../context/access.ts";
import type { CastleContext } from "../../context/context.ts";
import { fetchSecrets } from "../../context/current-secrets.ts";
import { openSecretStore } from "../../context/secret-store.ts";
import { assertHasStorage } from "../../context/volumes.ts";
import type { CastleRun } from "../../lifecycle/castle-run.ts";
import type { ChangePlan } from "../../lifecycle/up/change-plan.ts";
import { listStorageNodes } from "../../spec/workload-nodes.ts";
import { type Overview, readOverview } from "../../volumes/overview.ts";
import type { VolumeAccess } from "../../volumes/stop-workloads.ts";
import { type ChangeFlags, type Reviewed, runChange } from "./run-change.ts";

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
