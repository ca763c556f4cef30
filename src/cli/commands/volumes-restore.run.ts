import { loadCastle } from "../../cluster/context/spec-file.ts";
import {
  cancelVolumeRestore,
  restoreVolume,
  type VolumeRestoreOptions,
} from "../../features/volumes/restore-volume.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { createResult } from "../create-result.ts";
import type { FileFlags, OutputFlags } from "../flags.ts";
import { collectWarnings } from "../../support/journal/warnings.ts";
import { createCommand, type ResultOf } from "../output.ts";

interface RestoreFlags extends FileFlags, OutputFlags, VolumeRestoreOptions {
  readonly cancel: boolean;
}

/** @throws CastleError volume/…, backup/… */
export const runVolumeRestore = createCommand(async (context, flags: RestoreFlags, name: string) => {
  const { file, cancel, output: _, ...options } = flags;
  const { dryRun, yes } = options;
  const loaded = await loadCastle(context, file);
  const castle = loaded.castle.name;
  if (cancel && (options.from ?? options.backup ?? options.as ?? options.class) !== undefined)
    throw new CastleError("command/usage", {
      message: "--cancel takes none of --from, --backup, --as, and --class",
    });
  if (cancel)
    return formatCancellation({
      castle,
      dryRun,
      ...(await cancelVolumeRestore(loaded, name, { dryRun, yes })),
    });
  const { report, warnings } = collectWarnings(loaded.report);
  const { claim, node, replaced, pods, state, what, source } = await restoreVolume(
    { ...loaded, report },
    name,
    options,
  );
  const { bytes, backup, taken } = source;
  return createResult({
    kind: "VolumeRestored",
    data: { castle, claim, dryRun, bytes, node, backup, taken, replaced, pods, warnings },
    text: dryRun ? `This would ${what}` : `${claim} on ${node} was restored from ${state}`,
  });
});

type Cancellation = ResultOf<"VolumeRestoreCanceled">;

function formatCancellation({
  castle,
  claim,
  dryRun,
  canceled,
  mayBeReplaced,
}: Cancellation["data"]): Cancellation {
  const outcome = mayBeReplaced
    ? "It was interrupted in its last step, so the volume may already have the backup's data"
    : "The backup is not written to its volume";
  return createResult({
    kind: "VolumeRestoreCanceled",
    data: { castle, claim, dryRun, canceled, mayBeReplaced },
    text: canceled
      ? `${dryRun ? `This would cancel the restore of ${claim}` : `The restore of ${claim} is canceled`}. ${outcome}`
      : `${claim} has no unfinished restore`,
  });
}
