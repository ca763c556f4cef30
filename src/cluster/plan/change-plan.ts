import { CastleError } from "../../support/errors/castle-error.ts";
import type { Machine } from "../../clients/machines/provider.ts";
import type { Castle, CastleNode } from "../../spec/castle.ts";
import type { VolumeList } from "../volumes/locations.ts";
import type { Effect, SavedVolume } from "../infrastructure/effects.ts";
import type { UnfinishedOperation } from "../../formats/home/ledger.ts";
import type { InterruptedRestore } from "../../formats/secrets/begun-restore.ts";

/** What a command will do. A command extends it with what its `apply` and its output need. */
export interface ChangePlan {
  /** Without the volumes and disks that wipes and deletions lose: the review adds those. */
  readonly effects: readonly Effect[];
  /** Completes "This will …". With it, the user is asked even if no effect is destructive. */
  readonly question?: string | undefined;
  /** There is nothing to do, so `apply` is not called. */
  readonly isEmpty?: boolean;
  /** etcd is lost, and the command would start an empty one. */
  readonly replacesEtcd?: boolean;
  readonly notes?: readonly string[];
  /** Those that only this command can find. */
  readonly refusals?: readonly CastleError[];
  /** The spec with the nodes that exist, and the one after the change; both are castle.yaml by default. */
  readonly before?: Castle;
  readonly after?: Castle;
  /** The machines to delete, if they are not those of the spec. */
  readonly doomed?: readonly Machine[];
  /** The deleted nodes that a later command is to create again. */
  readonly returning?: readonly CastleNode[];
  /** Whether the command finishes or abandons this interrupted operation. */
  readonly finishes?: (unfinished: UnfinishedOperation | InterruptedRestore) => boolean;
  /** The volumes of a backup, for a cluster that does not respond; by default, those of the newest one. */
  readonly backupVolumes?: VolumeList | undefined;
  /** Longhorn may delete the volumes that are newer than that backup. */
  readonly mayDeleteOrphans?: boolean;
  /** The owner has asked for the deletion of the volumes, so they are not saved. */
  readonly deletesVolumes?: boolean;
  /** The command calls `run.save` itself, because the pods can run during its first steps. */
  readonly savesLater?: boolean;
  /** An interrupted run has saved what this one destroys, and has left a cluster that may not respond. */
  readonly hasSaved?: boolean;
  /** What an interrupted restore has saved. Its pods may have run since, but the undo leads to this data. */
  readonly earlierSaves?: readonly SavedVolume[] | undefined;
  /** Set if --yes is not enough to lose volumes. @param losses completes "This would …" */
  readonly refuseLoss?: ((losses: string) => CastleError) | undefined;
}
