import { describeRestoredConsistency } from "../../cluster/backup/files/consistency.ts";
import {
  cancelVolumeRestore,
  restoreVolume,
  type VolumeRestoreOptions,
} from "../../features/volumes/restore-volume.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { createResult } from "../create-result.ts";
import type { FileFlags, OutputFlags } from "../flags.ts";
import { collectWarnings } from "../../support/journal/warnings.ts";
import { createClusterCommand } from "../cluster-command.ts";
import type { DocumentData } from "../documents.ts";

interface RestoreFlags extends FileFlags, OutputFlags, VolumeRestoreOptions {
  readonly cancel: boolean;
  readonly acceptDataLoss: boolean;
}

/** @throws CastleError volume/…, backup/… */
export const runVolumeRestore = createClusterCommand(async (context, flags: RestoreFlags, name: string) => {
  const { file: _file, cancel, output: _output, acceptDataLoss: _accepted, ...options } = flags;
  const { dryRun, yes } = options;
  const castle = context.castle.name;
  if (cancel && (options.from ?? options.backup ?? options.as ?? options.class) !== undefined)
    throw new CastleError("command/usage", {
      message: "--cancel takes none of --from, --backup, --as, and --class",
    });
  if (cancel) {
    const { claim, canceled, mayBeReplaced } = await cancelVolumeRestore(context, name, { dryRun, yes });
    const data = { castle, claim, dryRun, canceled, mayBeReplaced };
    return createResult({ kind: "VolumeRestoreCanceled", data, text: formatCancellation(data) });
  }
  const { report, warnings } = collectWarnings(context.report);
  const { claim, node, replaced, pods, state, what, source } = await restoreVolume(
    { ...context, report },
    name,
    options,
  );
  const { bytes, backup, taken } = source;
  const remark = describeRestoredConsistency(source);
  const doubt = remark === undefined ? "" : `. The backup is ${remark}`;
  return createResult({
    kind: "VolumeRestored",
    data: { castle, claim, dryRun, bytes, node, backup, taken, replaced, pods, remark, warnings },
    text: dryRun ? `This would ${what}` : `${claim} on ${node} was restored from ${state}${doubt}`,
  });
});

function formatCancellation({
  claim,
  dryRun,
  canceled,
  mayBeReplaced,
}: DocumentData<"VolumeRestoreCanceled">): string {
  if (!canceled) return `${claim} has no unfinished restore`;
  const outcome = mayBeReplaced
    ? "It was interrupted in its last step, so the volume may already have the backup's data"
    : "The backup is not written to its volume";
  return `${dryRun ? `This would cancel the restore of ${claim}` : `The restore of ${claim} is canceled`}. ${outcome}`;
}
