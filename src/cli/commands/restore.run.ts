import type { BackupContents } from "../../backup/contents.ts";
import { assertRestorable, checkInstalledTalos, findRotated } from "../../backup/restorable.ts";
import type { EtcdHistory } from "../../backup/snapshot/history.ts";
import { readBackups } from "../../backup/stored-backups.ts";
import { type BackupLocation, selectBackups } from "../../context/backups.ts";
import { changeCastle } from "../../operations/change/change-castle.ts";
import type { CastleContext } from "../../context/context.ts";
import { findInfrastructure } from "../../context/infrastructure.ts";
import { openSecretStore } from "../../context/secret-store.ts";
import { isolateRestoredLab } from "../../context/lab-uplink.ts";
import { openRestore, writeMissingFiles } from "../../operations/restore/open-backup.ts";
import { CastleError } from "../../errors/castle-error.ts";
import { runStep } from "../../journal/step.ts";
import type { VolumesToRestore } from "../../operations/restore/restore-disks.ts";
import {
  type DataLoss,
  findDataLoss,
  readInstalledTalos,
  restore,
} from "../../operations/restore/restore.ts";
import { parseHistory } from "../../lifecycle/backup/read-etcd.ts";
import { assertNoHandEdits } from "../../lifecycle/platform/gitops/plan.ts";
import { assertBackupCni } from "../../lifecycle/up/pod-network/guard.ts";
import { formatBytes, formatElapsed } from "../../support/format.ts";
import { clusterIdentity } from "../../talos/cluster-identity.ts";
import { sumBytes, type VolumeRestore } from "../../volumes/restore-plan.ts";
import { confirm, createConfirmation } from "../confirm.ts";
import type { FileFlags, OutputFlags, YesFlags } from "../flags.ts";
import { addLostVolumes, findLostVolumes } from "../lost-volumes.ts";
import { collectWarnings, createCommand, formatWarnings } from "../output.ts";
import { ensurePrerequisites } from "../../context/prerequisites.ts";
import { checkRestoredCastle } from "../../operations/restore/check-health.ts";
import { checkVolumes, type VolumeFlags } from "../../operations/restore/check-volumes.ts";

interface RestoreFlags extends FileFlags, OutputFlags, YesFlags, VolumeFlags {
  readonly from?: string;
  readonly overwrite: boolean;
  readonly allowOld: boolean;
  readonly dryRun: boolean;
  readonly installTools: boolean;
  /** Milliseconds. */
  readonly timeout?: number;
}

/** @throws CastleError backup/… before anything is touched; lifecycle/…, talos/… */
export const restoreCastle = createCommand(async (context, flags: RestoreFlags, name: string) => {
  const start = performance.now();
  if (flags.overwriteVolumes && flags.skipVolumes)
    throw new CastleError("command/usage", {
      message: "Specify either --overwrite-volumes or --skip-volumes",
    });
  const { spec, location, contents, missing } = await openRestore(context, name, flags);
  const castleContext = { ...context, ...spec };
  const { castle } = castleContext;
  const { report, warnings } = collectWarnings(castleContext.report);
  const { loss } = await checkBackup({ ...castleContext, report }, location, contents, flags);
  const volumes = await checkVolumes({ ...castleContext, report }, location, contents, flags);
  const lost = (await findLostVolumes(castleContext)) ?? [];
  const files = [...missing.keys()];
  const fileLines =
    files.length === 0 ? [] : [`Missing files are restored from the backup: ${files.join(", ")}.`];
  const { taken } = contents.manifest;
  const effects = [...fileLines, ...formatLoss(loss, taken)];
  const preview = [...effects, ...formatVolumePlan(volumes)];
  const common = {
    castle: castle.name,
    place: location.storage.description,
    name: location.name,
    taken,
    loss,
    ...(files.length === 0 ? {} : { files }),
  };
  if (flags.dryRun) {
    if (lost.length > 0)
      report({ type: "warning", message: `This would lose the persistent volumes ${lost.join(", ")}` });
    return {
      kind: "CastleRestored",
      data: {
        ...common,
        dryRun: true,
        warnings,
        volumes: volumes?.held.map(({ claim, bytes }) => ({ claim, bytes })),
      },
      text: [
        `${location.name} is intact and belongs to cluster ${castle.name}: a restore would wipe all ${castle.nodes.length} nodes and restore ${contents.manifest.etcd.objects} objects from ${taken}.`,
        ...preview,
      ].join("\n"),
    };
  }
  await confirm(
    context,
    flags.yes,
    addLostVolumes(
      context,
      flags.yes,
      `wipe all ${castle.nodes.length} nodes of cluster ${castle.name} and restore its state from ${taken}. ${preview.join(" ")}`,
      lost,
    ),
  );
  await writeMissingFiles(missing);
  const { installTools, overwrite, timeout } = flags;
  await (await ensurePrerequisites(castleContext, installTools)).platform;
  await isolateRestoredLab({ ...castleContext, report }, castle.hypervisor, contents.spec);
  const results = await changeCastle(
    { ...castleContext, report },
    { verb: "restore", overwrite, timeout },
    async (run) => {
      await assertNoHandEdits(run);
      const confirmErase = createConfirmation({ ...context, report }, flags.yes);
      return restore({ ...run, confirmErase }, contents, formatArguments(location.argument, flags), volumes);
    },
  );
  const { healthy, workloads } = await checkRestoredCastle({ ...castleContext, report }, results);
  const milliseconds = Math.round(performance.now() - start);
  return {
    kind: "CastleRestored",
    data: {
      ...common,
      dryRun: false,
      healthy,
      workloads: [...workloads],
      warnings,
      milliseconds,
      volumes:
        volumes &&
        results.map(({ source: { claim, bytes }, node, action }) => ({ claim, bytes, node, action })),
    },
    text: [
      `Cluster ${castle.name} is restored to its state from ${taken}: ${contents.manifest.etcd.objects} objects in ${formatElapsed(milliseconds)}.`,
      ...effects,
      ...formatVolumeResults(results, `${common.place}/${location.name}`),
      healthy
        ? "The nodes, the platform and all workloads are healthy"
        : "Not everything is healthy yet: castle health",
      ...formatWarnings([
        ...warnings,
        ...workloads.map(({ object, message, command }) => ({
          message: `${object}: ${message}:`,
          hint: command,
        })),
      ]),
    ].join("\n"),
    exit: healthy ? 0 : 3,
  };
});

function formatArguments(backup: string, { allowOld, overwriteVolumes, skipVolumes }: RestoreFlags): string {
  return [
    backup,
    allowOld && "--allow-old",
    overwriteVolumes && "--overwrite-volumes",
    skipVolumes && "--skip-volumes",
  ]
    .filter(Boolean)
    .join(" ");
}

/** Verifies the whole backup, and compares it with the running cluster to find out what a restore would lose. */
async function checkBackup(
  context: CastleContext,
  location: BackupLocation,
  contents: BackupContents,
  { allowOld }: Pick<RestoreFlags, "allowOld">,
): Promise<{ readonly loss: DataLoss }> {
  const { castle, now, report } = context;
  const store = openSecretStore(context, report);
  return runStep(report, { id: "backup", title: `Backup ${location.name}` }, async () => {
    const history = parseHistory(contents.snapshot, location.name);
    const [bundle, stored, backups] = [
      contents.secrets.get("talos-secrets"),
      await store.get("talos-secrets"),
      selectBackups(context, await readBackups(location.storage, castle.name, 0)),
    ];
    if (bundle === undefined) {
      throw new CastleError("backup/damaged", {
        message: `${location.name} contains no Talos secrets, so a cluster cannot be restored from it`,
        hint: "castle backups lists the others",
      });
    }
    const isRotated = (await findRotated(store, contents.secrets)) !== undefined;
    assertRestorable(
      { name: location.name, manifest: contents.manifest, identity: clusterIdentity(bundle) },
      {
        castle,
        known: stored && clusterIdentity(isRotated ? bundle : stored),
        newest: backups[0]?.taken,
        now: now(),
        allowOld,
      },
    );
    assertBackupCni(castle, location.name, history.keysAt());
    const loss = await compareWithCluster(context, location.name, contents, history);
    return { loss, detail: `${history.objects} objects from ${contents.manifest.taken}` };
  });
}

async function compareWithCluster(
  context: CastleContext,
  name: string,
  contents: BackupContents,
  history: EtcdHistory,
): Promise<DataLoss> {
  const { castle, signal } = context;
  const infrastructure = await findInfrastructure(context);
  if (infrastructure === undefined) return { kind: "unknown", reason: "its lab is not up" };
  const run = { castle, infrastructure, store: openSecretStore(context), signal };
  const [installed, loss] = await Promise.all([
    readInstalledTalos(run, contents),
    findDataLoss(run, history),
  ]);
  const warning = checkInstalledTalos({ name, manifest: contents.manifest }, installed);
  if (warning !== undefined) context.report({ type: "warning", ...warning });
  return loss;
}

/** The maximum number of names per line. */
const MAX_SHOWN_NAMES = 5;

function formatLoss(loss: DataLoss, taken: string): readonly string[] {
  if (loss.kind === "unknown") {
    return [`Everything created or changed since ${taken} is lost; the details are unknown: ${loss.reason}`];
  }
  const { made, changed, deleted } = loss;
  const lines = [
    ...formatKeys(made, "created since the backup are lost"),
    ...formatKeys(changed, "changed since the backup are reverted"),
    ...formatKeys(deleted, "deleted since the backup are restored"),
  ];
  return lines.length === 0 ? [`Nothing was created or changed since ${taken}.`] : lines;
}

function formatKeys(keys: readonly string[], what: string): readonly string[] {
  if (keys.length === 0) return [];
  return [
    `${keys.length} ${what}: ${keys.slice(0, MAX_SHOWN_NAMES).join(", ")}${keys.length > MAX_SHOWN_NAMES ? " …" : ""}.`,
  ];
}

function formatVolumePlan(volumes: VolumesToRestore | undefined): readonly string[] {
  if (volumes === undefined) return [];
  return [
    `Volumes in the backup (${formatBytes(sumBytes(volumes.held))}): ${volumes.held.map(({ claim }) => claim).join(", ")}.`,
    volumes.overwrite
      ? "They replace the data on the disks: everything written to them since the backup is lost."
      : "Volumes missing from the data disks are restored. The others keep their data, unless you add --overwrite-volumes.",
  ];
}

function formatVolumeResults(results: readonly VolumeRestore[], backup: string): readonly string[] {
  const outcomes = {
    restored: "restored to",
    replaced: "replaced on",
    kept: "not restored: it keeps its data on",
  };
  return [
    ...results.map(({ source, node, action }) => `Volume ${source.claim} was ${outcomes[action]} ${node}.`),
    ...(results.some(({ action }) => action === "kept")
      ? [`To use the backup's data instead: castle volumes restore NAME --from ${backup}`]
      : []),
  ];
}
