import type { ChangeFlags } from "../../cluster/change/change.ts";
import type { HostContext } from "../../cluster/context/context.ts";
import { isolateRestoredLab } from "../../cluster/context/lab-uplink.ts";
import { ensurePrerequisites } from "../../cluster/context/prerequisites.ts";
import { runChange } from "../../cluster/change/run-change.ts";
import { applyRestore } from "./apply.ts";
import { checkBackup } from "./check-backup.ts";
import { checkRestoredCastle } from "./check-health.ts";
import { checkVolumes, formatVolumePlan, type VolumeFlags } from "./check-volumes.ts";
import { formatLoss } from "./data-loss.ts";
import { readLayout } from "./empty-claims.ts";
import { openRestore, writeMissingFiles } from "./open-backup.ts";
import {
  assertWipesControlPlanes,
  planClusterRestore,
  planWithoutLab,
  type RestoreSource,
  type WipeFlags,
} from "./plan.ts";
import { resolveNodeName } from "../../spec/node-names.ts";
import { createConfirmation } from "../../cluster/change/agreement.ts";

export interface RestoreRequest extends Pick<ChangeFlags, "dryRun" | "timeout">, VolumeFlags, WipeFlags {
  readonly file: string;
  readonly from?: string;
  readonly yes: boolean;
  readonly overwrite: boolean;
  readonly allowOld: boolean;
  readonly installTools: boolean;
}

/**
 * `castle restore`. Checks a backup, and restores the cluster from it. A dry run has no `result`.
 * @throws CastleError backup/… before anything is touched; lifecycle/…, talos/…
 */
export async function runRestore(host: HostContext, name: string, given: RestoreRequest) {
  const { spec, location, contents, missing, restored } = await openRestore(host, name, given);
  const context = { ...host, ...spec, restored };
  const { castle, report, signal } = context;
  const options = { ...given, wipe: given.wipe?.map((node) => resolveNodeName(castle, node)) };
  assertWipesControlPlanes(castle, options);
  const { loss, storage } = await checkBackup(context, location, contents, options);
  const volumes = await checkVolumes(context, location, contents, options);
  const files = [...missing.keys()];
  const changes = [
    ...(files.length === 0 ? [] : [`Missing files are restored from the backup: ${files.join(", ")}.`]),
    ...formatLoss(loss, contents.manifest.taken),
  ];
  const source: RestoreSource = {
    contents,
    volumes,
    storage,
    layout: await readLayout(storage.keys, contents.manifest, signal),
    notes: [...changes, ...formatVolumePlan(volumes)],
    repeat: formatArguments(location.argument, options),
  };
  const { plan, result } = await runChange(context, options, {
    verb: "restore",
    overwrite: options.overwrite,
    effects: [{ kind: "restore-etcd" }, { kind: "reconcile" }],
    plan: (run) => planClusterRestore(run, source, options),
    planWithoutLab: () => planWithoutLab(context, source, options),
    checksFirst: missing.size > 0,
    prepare: async () => {
      await writeMissingFiles(missing);
      await (await ensurePrerequisites(context, options.installTools)).platform;
      await isolateRestoredLab(context, castle.hypervisor, contents.spec);
    },
    apply: (run, planned) => {
      if (options.yes && planned.alternative !== undefined)
        report({ type: "warning", message: planned.alternative });
      return applyRestore(
        { ...run, confirmErase: createConfirmation(context, options.yes) },
        source,
        planned,
      );
    },
  });
  return {
    castle,
    location,
    source,
    files,
    changes,
    loss,
    emptyClaims: [...(result ?? plan).emptyClaims],
    result: result && { volumes: result.volumes, ...(await checkRestoredCastle(context, result.volumes)) },
  };
}

function formatArguments(backup: string, options: RestoreRequest): string {
  return [
    backup,
    options.allowOld && "--allow-old",
    options.overwriteVolumes && "--overwrite-volumes",
    options.skipVolumes && "--skip-volumes",
    ...(options.wipe ?? []).map((node) => `--wipe ${node}`),
    options.acceptDataLoss && "--accept-data-loss",
  ]
    .filter(Boolean)
    .join(" ");
}
