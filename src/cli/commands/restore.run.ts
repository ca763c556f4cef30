import { CastleError } from "../../support/errors/castle-error.ts";
import { describeRestoredConsistency } from "../../cluster/backup/files/consistency.ts";
import type { HeldVolume } from "../../formats/backup/contents.ts";
import { findEarlierCopy } from "../../features/restore/complete-backup.ts";
import { formatEmptyClaims } from "../../features/restore/empty-claims.ts";
import { type RestoreRequest, restoreConfig, runRestore } from "../../features/restore/run-restore.ts";
import type { VolumesToRestore } from "../../features/restore/restore-disks.ts";
import { formatElapsed } from "../../support/format.ts";
import type { VolumeRestore } from "../../cluster/backup/restore/place-volumes.ts";
import { createResult } from "../create-result.ts";
import type { OutputFlags } from "../flags.ts";
import { collectWarnings } from "../../support/journal/warnings.ts";
import { createCommand, formatWarnings } from "../output.ts";
import { readProxmoxOptions } from "./init-flags.ts";
import type { EndpointFlags } from "./init.ts";

interface RestoreFlags extends OutputFlags, Omit<RestoreRequest, "proxmox">, EndpointFlags {
  readonly configOnly: boolean;
}

/** @throws CastleError backup/… before anything is touched; lifecycle/…, talos/… */
export const restoreCastle = createCommand(async (context, flags: RestoreFlags, name: string) => {
  const start = performance.now();
  if (flags.overwriteVolumes && flags.skipVolumes)
    throw new CastleError("command/usage", {
      message: "Specify either --overwrite-volumes or --skip-volumes",
    });
  const request = { ...flags, proxmox: await readProxmoxOptions(context.cwd, flags) };
  if (flags.configOnly) {
    const { spec, files, repeat } = await restoreConfig(context, name, request);
    const written = `${flags.dryRun ? "Would write" : "Wrote"} ${files.join(", ") || "nothing, because all files exist"}.`;
    const file = flags.file === "castle.yaml" ? "" : ` -f ${flags.file}`;
    const next = `Edit ${flags.file} for the hardware that you have. Next, instead of castle up: castle restore ${repeat}${file}`;
    const instead = `If the cluster still runs, and only its files were lost, do not restore it. Run: castle secrets recover${file}`;
    return createResult({
      kind: "SpecWritten",
      data: { file: spec.path },
      text: [written, next, instead].join("\n"),
    });
  }
  const { report, warnings } = collectWarnings(context.report);
  const { castle, location, source, files, changes, loss, emptyClaims, result } = await runRestore(
    { ...context, report },
    name,
    request,
  );
  const { taken, etcd } = source.contents.manifest;
  const common = {
    castle: castle.name,
    place: location.storage.description,
    name: location.name,
    taken,
    loss,
    emptyClaims,
    warnings,
    ...(files.length === 0 ? {} : { files }),
  };
  if (result === undefined) {
    return createResult({
      kind: "CastleRestored",
      data: {
        ...common,
        dryRun: true,
        volumes: source.volumes?.held.map((volume) => describeVolume(volume, source.volumes)),
      },
      text: `${location.name} is intact and belongs to cluster ${castle.name}. It has ${etcd.objects} objects from ${taken}.`,
    });
  }
  const { healthy, workloads, volumes } = result;
  const milliseconds = Math.round(performance.now() - start);
  const isComplete = emptyClaims.length === 0;
  return createResult({
    kind: "CastleRestored",
    data: {
      ...common,
      dryRun: false,
      healthy,
      workloads: [...workloads],
      milliseconds,
      volumes:
        source.volumes &&
        volumes.map(({ source: volume, node, action }) => ({
          ...describeVolume(volume, source.volumes),
          node,
          action,
        })),
    },
    text: [
      `Cluster ${castle.name} is restored to its state from ${taken}${isComplete ? "" : ", except for the data of some claims"}: ${etcd.objects} objects in ${formatElapsed(milliseconds)}.`,
      ...changes,
      ...formatVolumeResults(volumes, source.volumes),
      ...formatEmptyClaims(emptyClaims),
      ...(healthy && isComplete ? ["The nodes, the platform and all workloads are healthy"] : []),
      ...(healthy ? [] : ["Not everything is healthy yet: castle health"]),
      ...formatWarnings([
        ...warnings,
        ...workloads.map(({ object, message, command }) => ({
          message: `${object}: ${message}:`,
          hint: command,
        })),
      ]),
    ].join("\n"),
    exit: healthy && isComplete ? 0 : 3,
  });
});

function describeVolume(volume: HeldVolume, restored: VolumesToRestore | undefined) {
  const { claim, bytes } = volume;
  const taken = restored && findEarlierCopy(restored, claim)?.taken;
  return { claim, bytes, taken, remark: describeRestoredConsistency(volume) };
}

function formatVolumeResults(
  results: readonly VolumeRestore[],
  restored: VolumesToRestore | undefined,
): readonly string[] {
  const outcomes = {
    restored: "restored to",
    replaced: "replaced on",
    kept: "not restored: it keeps its data on",
  };
  return [
    ...results.map(({ source, node, action }) => {
      const { taken, remark } = describeVolume(source, restored);
      const from = taken === undefined || action === "kept" ? "" : `, from the earlier backup of ${taken}`;
      const doubt = remark === undefined || action === "kept" ? "" : ` The backup is ${remark}.`;
      return `Volume ${source.claim} was ${outcomes[action]} ${node}${from}.${doubt}`;
    }),
    ...(results.some(
      ({ action, source }) => action === "kept" && restored?.held.some(({ claim }) => claim === source.claim),
    )
      ? [`To use the backup's data instead: castle volumes restore NAME --from ${restored?.backup}`]
      : []),
  ];
}
