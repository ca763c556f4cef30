import { z } from "zod";
import type { BackupVolumes } from "../../../formats/backup/contents.ts";
import { isFailure } from "../../../support/errors/failure.ts";
import type { Report } from "../../../support/journal/step.ts";
import { formatBytes } from "../../../support/format.ts";
import type { Hold } from "./holds.ts";
import { formatClaim, type VolumeLocation } from "../../../manifests/platform/storage/layout.ts";
import type { TemporaryMover } from "../../volumes/mover.ts";
import { BACKUP_TAG } from "../../../formats/backup/repository.ts";
import { type RepositorySession, runLocking } from "./repository-upkeep.ts";

export interface SnapshotRun extends RepositorySession {
  /** The name of the backup's file. */
  readonly backup: string;
  readonly unreachable: Readonly<BackupVolumes["missing"]>;
  readonly onProgress: (message: string) => void;
  readonly report: Report;
  /** A killed backup has left the pods of these claims stopped. */
  readonly leftovers: readonly Hold[];
  /** Whether the folder of this claim is left out. */
  readonly skips: (claim: string) => boolean;
}

export type Snapshots = Pick<BackupVolumes, "held" | "missing">;

const LARGE_COPY_BYTES = 100 * 1024 ** 3;

const summaryShape = z.object({
  snapshot_id: z.string(),
  total_bytes_processed: z.int(),
  total_files_processed: z.int(),
});

interface SnapshotSource extends VolumeLocation {
  readonly via?: TemporaryMover;
  readonly isFirst?: boolean;
  /** It has only some files of the claim, and so must not be found by its tag. */
  readonly isPartial?: boolean;
}

export interface TakenSnapshot {
  readonly claim: string;
  readonly snapshot: string;
  readonly bytes: number;
  readonly node: string;
  readonly hook: boolean;
  readonly files: number;
}

/** @param args what restic reads */
export async function takeSnapshot(
  run: SnapshotRun,
  { claim, node, via, isFirst = false, isPartial = false }: SnapshotSource,
  args: readonly string[],
): Promise<TakenSnapshot> {
  const name = formatClaim(claim);
  let isAnnounced = !isFirst;
  const onProgress = (done: number, total: number) => {
    run.onProgress(`${name}: ${formatBytes(done)} of ${formatBytes(total)}`);
    if (isAnnounced || total < LARGE_COPY_BYTES) return;
    isAnnounced = true;
    run.report({
      type: "warning",
      message: `The first backup of ${name} copies more than ${formatBytes(LARGE_COPY_BYTES)} to ${run.repository.storage.description}`,
      hint: "to leave it out, interrupt this backup and add the claim to backup.volumes.exclude",
    });
  };
  // restic finds the previous snapshot by host and path, which do not depend on the node.
  const labels = [
    "--host",
    run.repository.castle,
    "--tag",
    `${BACKUP_TAG}${run.backup}`,
    ...(isPartial ? [] : ["--tag", `claim=${name}`]),
  ];
  const messages = await runLocking(run, {
    node,
    lock: claim,
    via,
    args: ["backup", ...labels, ...args],
    onProgress,
  });
  const summary = summaryShape.parse(messages.at(-1));
  return {
    claim: name,
    snapshot: summary.snapshot_id,
    bytes: summary.total_bytes_processed,
    node,
    hook: false,
    files: summary.total_files_processed,
  };
}

/** @throws errors of the repository, which every other volume would meet too */
export function explainMissing(error: unknown): string {
  if (isFailure(error) && (error.code === "backup/hook" || !error.code.startsWith("backup/")))
    return error.message;
  throw error;
}
