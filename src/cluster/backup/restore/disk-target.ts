import { posix } from "node:path";
import { volumePath } from "../../../manifests/platform/storage/layout.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { isFailure } from "../../../support/errors/failure.ts";
import { formatBytes } from "../../../support/format.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import type { Disk } from "../../volumes/inventory.ts";
import { diskFullError } from "../../volumes/mover.ts";
import { selectByClaim } from "../../volumes/persistent-volumes.ts";
import { discardIncoming, dropReplaced, prepareIncoming, swapIncoming } from "../../volumes/swap.ts";
import { markFilled } from "../volumes/backup-lock.ts";
import type { VolumeRepository } from "../volumes/repository.ts";
import { runRestic } from "../volumes/restic.ts";
import type { VolumeAccess } from "../volumes/stop-workloads.ts";
import { buildRestoreArguments } from "./open-repository.ts";
import type { VolumeRestore } from "./place-volumes.ts";
import type { RestoreTarget } from "./restore-sequence.ts";

export interface RestoreSession extends VolumeAccess, Pick<CastleRun, "effects"> {
  readonly repository: VolumeRepository;
  /** As they were when the restore was planned. */
  readonly disks: readonly Disk[];
  /** The command that resumes after a kill. */
  readonly command: string;
}

const CLEANUP_TIMEOUT_MS = 15_000;

/** Reaches a volume as a folder of a data disk, which needs no claim. The swap renames that folder. */
export function createDiskTarget(
  session: RestoreSession,
  restore: VolumeRestore,
  swapsAlone: boolean,
): RestoreTarget {
  const { api, disks, repository, signal } = session;
  const { claim, node, source, action } = restore;
  return {
    claim: source.claim,
    source,
    node,
    hasData: action === "replaced",
    swapsAlone,
    title: `${source.claim} written to ${node}`,
    detail: formatBytes(source.bytes),
    stage: async (onProgress) => {
      await prepareIncoming(api, restore, signal);
      for (const folder of listOutdated(disks, restore)) await dropReplaced(api, folder, signal);
      const args = buildRestoreArguments(source, posix.dirname(volumePath(claim, "incoming")));
      await runRestic(api, { repository, node, args, lock: claim, onProgress, signal }).catch(
        (error: unknown) => {
          throw explainFailure(restore, error);
        },
      );
    },
    swap: async () => {
      await markFilled(api, restore, signal);
      await swapIncoming(api, restore, signal);
    },
    discard: () => discardIncoming(api, restore, AbortSignal.timeout(CLEANUP_TIMEOUT_MS)),
  };
}

/** The previous data of a restore that was killed after it had put the new data in place. */
export function listOutdated(disks: readonly Disk[], { claim, node }: VolumeRestore): Disk["replaced"] {
  return disks
    .filter((disk) => disk.node === node && selectByClaim(disk.volumes, claim).length > 0)
    .flatMap(({ replaced }) => selectByClaim(replaced, claim));
}

function explainFailure({ node, source }: VolumeRestore, error: unknown): unknown {
  if (!isFailure(error)) return error;
  if (error.code === "command/disk-full")
    return diskFullError(
      node,
      `does not have enough space for the backup of ${source.claim} (${formatBytes(source.bytes)})`,
    );
  if (error.code !== "backup/damaged") return error;
  return new CastleError(error.code, {
    message: `${source.claim} cannot be restored, because ${error.message}`,
    hint: `use another backup: castle volumes restore ${source.claim} --from BACKUP (${error.hint})`,
    cause: error,
  });
}
