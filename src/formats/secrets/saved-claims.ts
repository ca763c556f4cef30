import { z } from "zod";
import { savedClaimShape } from "../backup/contents.ts";
import { savedStateShape } from "../cluster/hold.ts";

/* The entry `saved-claims`: the claims that the next cluster creates again. */

export const savedClaimsShape = z.object({
  /** The UID of the cluster that has these claims. */
  cluster: z.string().optional(),
  /** Set if they were read just before a wipe. A claim that only an older backup has was deleted on purpose. */
  wiped: z.string().optional(),
  /** By claim: the snapshots that were taken just before that wipe. */
  saves: z.record(z.string(), savedStateShape).optional(),
  claims: z.array(savedClaimShape),
});
export type SavedClaims = z.infer<typeof savedClaimsShape>;
