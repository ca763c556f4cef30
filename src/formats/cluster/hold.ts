import { z } from "zod";
import { sha256 } from "../../support/sha256.ts";
import { savedClaimShape, savedPodShape } from "../backup/contents.ts";

/** Begins the name of a hold that has a `Recovery`. */
export const RECOVERY_PREFIX = "castle-recovery-";

/** The name of a hold's admission policy and its binding. @param claim as namespace/name */
export function nameHold(claim: string, hasRecovery: boolean): string {
  return `${hasRecovery ? RECOVERY_PREFIX : "castle-hold-"}${sha256(claim).slice(0, 16)}`;
}

export const savedStateShape = z.object({
  /** A path or an address. */
  backup: z.string(),
  snapshot: z.string(),
  taken: z.string(),
});

/** The snapshot that a command took of a claim after it had stopped the claim's pods. */
export type SavedState = z.infer<typeof savedStateShape>;

export const recoveryShape = z.object({
  saved: savedClaimShape,
  /** A path or an address; by default the newest backup. */
  backup: z.string().optional(),
  /** The claim in that backup, if the user has named it. */
  source: z.string().optional(),
  /** The snapshot that a plan has chosen. */
  snapshot: z.string().optional(),
  /** The user has asked to replace the volume's data. A later run needs their agreement again. */
  overwrites: z.boolean().optional(),
  /** The backup's data may have begun to take the place of the former data. */
  isSwapping: z.boolean().optional(),
  /** The volume's nodes are new or wiped. */
  isLost: z.boolean().optional(),
  /** The volume's node is gone, so it goes to the node in `saved`. */
  isMoved: z.boolean().optional(),
  /** The PersistentVolume that the claim has to give up. */
  replaces: z.string().optional(),
  /** No pod has used the volume since this snapshot. The volume may be gone by now. */
  save: savedStateShape.optional(),
  /** Its pods that have no controller. */
  pods: z.array(savedPodShape).optional(),
});

/** What any later run needs to give a claim its data. It is stored in the hold. */
export type Recovery = z.infer<typeof recoveryShape>;
