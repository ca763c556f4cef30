import type { ChangeFlags } from "../../cluster/change/change.ts";
import type { HostContext, SpecFile } from "../../cluster/context/context.ts";
import { isolateRestoredLab } from "../../cluster/hypervisor/lab-uplink.ts";
import { ensurePrerequisites } from "../../cluster/hypervisor/prerequisites.ts";
import { castleHome } from "../../cluster/infrastructure/home.ts";
import { changeLedger } from "../../cluster/infrastructure/ledger/ledger.ts";
import { readInterruptedRestore } from "../../cluster/infrastructure/ledger/unfinished.ts";
import { runChange } from "../../cluster/change/run-change.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { isFailure } from "../../support/errors/failure.ts";
import { exists } from "../../support/exists.ts";
import { applyRestore } from "./apply.ts";
import { checkBackup } from "./check-backup.ts";
import { checkRestoredCastle, type RestoredHealth } from "./check-health.ts";
import { checkVolumes, formatVolumePlan, type VolumeFlags } from "./check-volumes.ts";
import { formatLoss } from "./data-loss.ts";
import { readLayout } from "./empty-claims.ts";
import { planRelocation } from "./move/plan-move.ts";
import { type OpenFlags, openRestore, writeMissingFiles, type OpenedRestore } from "./open-backup.ts";
import {
  assertWipesControlPlanes,
  planClusterRestore,
  planWithoutLab,
  type RestoreSource,
  type WipeFlags,
} from "./plan.ts";
import { resolveNodeName } from "../../spec/node-names.ts";
import { createConfirmation } from "../../cluster/change/agreement.ts";
import type { Castle } from "../../spec/castle.ts";
import type { FoundBackup } from "../../cluster/backup/find-backups.ts";
import type { DataLoss } from "./documents.ts";
import type { VolumeRestore } from "../../cluster/backup/restore/place-volumes.ts";

export interface RestoreRequest
  extends Pick<ChangeFlags, "dryRun" | "timeout">,
    Omit<OpenFlags, keyof VolumeFlags>,
    VolumeFlags,
    WipeFlags {
  readonly yes: boolean;
  readonly overwrite: boolean;
  readonly allowOld: boolean;
  readonly installTools: boolean;
}

export interface RestoreResult {
  readonly castle: Castle;
  readonly location: FoundBackup;
  readonly source: RestoreSource;
  /** The files that are written from the backup. */
  readonly files: readonly string[];
  readonly changes: readonly string[];
  readonly loss: DataLoss;
  readonly emptyClaims: readonly string[];
  /** Undefined after a dry run. */
  readonly result: (RestoredHealth & { readonly volumes: readonly VolumeRestore[] }) | undefined;
}

/**
 * `castle restore`. Checks a backup, and restores the cluster from it. A dry run has no `result`.
 * @throws CastleError backup/… before anything is touched; lifecycle/…, talos/…
 */
export async function runRestore(
  host: HostContext,
  name: string,
  given: RestoreRequest,
): Promise<RestoreResult> {
  const opened = await openRestore(host, name, given);
  return restoreOpened(host, opened, given).catch(async (error: unknown) => {
    const isAboutSpec = isFailure(error) && /^(?:infra\/|volume\/|lifecycle\/address-)/.test(error.code);
    if (!isAboutSpec || (await exists(opened.spec.path))) throw error;
    const fit = given.proxmox === undefined ? "For other Proxmox hosts, --endpoint HOST adapts it. " : "";
    throw new CastleError(error.code, {
      message: error.message,
      hint: `${error.hint ?? "fix the cause"}. castle.yaml is still only in the backup. ${fit}--config-only writes it, so that you can edit it`,
      details: error.details,
      cause: error,
    });
  });
}

export interface RestoredConfig {
  readonly spec: SpecFile;
  readonly files: readonly string[];
  readonly repeat: string;
}

/** `castle restore --config-only`. @returns the files that were missing, and the arguments that restore the cluster */
export async function restoreConfig(
  host: HostContext,
  name: string,
  given: RestoreRequest,
): Promise<RestoredConfig> {
  const opened = await openRestore(host, name, given);
  const repeat = formatArguments(opened.location.argument, given);
  if (!given.dryRun) await writeConfig(opened, repeat);
  return { spec: opened.spec, files: [...opened.missing.keys()], repeat };
}

/** With the backup's castle.yaml alone, `castle up` would take the cluster for a new one. */
async function writeConfig({ spec, missing }: OpenedRestore, awaitedRestore: string): Promise<void> {
  if (missing.has(spec.path)) {
    const home = await castleHome(spec.folder, spec.castle.name);
    await changeLedger(home, (ledger) => ({ ...ledger, awaitedRestore }));
  }
  await writeMissingFiles(missing);
}

async function restoreOpened(host: HostContext, opened: OpenedRestore, given: RestoreRequest) {
  const { spec, location, contents, missing, restored } = opened;
  const context = { ...host, ...spec, restored };
  const { castle, report, signal } = context;
  const options = { ...given, wipe: given.wipe?.map((node) => resolveNodeName(castle, node)) };
  assertWipesControlPlanes(castle, options);
  const { loss, storage, origin } = await checkBackup(context, location, contents, options);
  const layout = await readLayout(storage.keys, contents.manifest, signal);
  const move = planRelocation(castle, contents, { storage, layout }, options);
  const volumes = await checkVolumes(context, location, contents, { ...options, moved: move.claims });
  const files = [...missing.keys()];
  const changes = [
    ...(files.length === 0 ? [] : [`Missing files are restored from the backup: ${files.join(", ")}.`]),
    ...formatLoss(loss, contents.manifest.taken),
    ...move.notes,
  ];
  const source: RestoreSource = {
    contents,
    origin,
    volumes,
    storage,
    layout,
    move,
    notes: [...changes, ...formatVolumePlan(volumes)],
    repeat: formatArguments(location.argument, options),
  };
  const { plan, result } = await runChange(context, options, {
    verb: "restore",
    overwrite: options.overwrite,
    effects: [{ kind: "restore-etcd" }, { kind: "reconcile" }],
    plan: async (run) => {
      const interrupted = await readInterruptedRestore(run);
      return {
        ...(await planClusterRestore(run, source, options)),
        hasSaved: interrupted?.backup === source.repeat,
        earlierSaves: interrupted?.saved,
      };
    },
    planWithoutLab: () => planWithoutLab(context, source, options),
    checksFirst: missing.size > 0,
    prepare: async () => {
      await writeConfig(opened, source.repeat);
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
    ...(options.mapClass ?? []).map((pair) => `--map-class ${pair}`),
    ...(options.except ?? []).map((claim) => `--except ${claim}`),
    ...(options.wipe ?? []).map((node) => `--wipe ${node}`),
    options.acceptDataLoss && "--accept-data-loss",
  ]
    .filter(Boolean)
    .join(" ");
}
