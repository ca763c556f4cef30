import type { CastleError } from "../../../support/errors/castle-error.ts";
import type { OrphanedFolder } from "../../infrastructure/effects.ts";
import type { SavedClaim } from "../../../formats/backup/contents.ts";

/** A backup that a command takes of the volumes that it is about to destroy. It has no other volumes. */
export interface SaveRequest {
  /** For example "castle replace". */
  readonly command: string;
  /** The owner is replacing this data with older data, so it returns only if they name this backup. */
  readonly isReplaced: boolean;
  readonly claims: readonly ClaimToSave[];
  /** Stops the pods of the claims, and keeps them stopped. */
  readonly stopPods: () => Promise<void>;
  /** Throws, unless the save is to go on without this claim. */
  readonly onFailure: (claim: string, error: CastleError) => void;
}

export interface ClaimToSave {
  readonly claim: string;
  /** Undefined: a folder of a data disk has outlived its claim. */
  readonly definition: SavedClaim | undefined;
  /** It waits for a backup's data. If its volume is empty, a snapshot of it must not take that backup's place. */
  readonly isWaiting: boolean;
  /** Set if there is no such claim, and it is only the name of this folder in the backup. */
  readonly orphan?: OrphanedFolder | undefined;
}
