import { z } from "zod";

export const scopeShape = z.object({
  /** When the last hold ended. Until then, the policy covers all releases. */
  ended: z.iso.datetime().optional(),
  /** Flux has yet to create the cluster's releases. */
  isNewCluster: z.boolean(),
  /** By NAMESPACE/NAME, the last revision that had succeeded, or 0. A release is covered until a later one succeeds. */
  releases: z.record(z.string(), z.int()),
});

/** The releases that are not remediated. */
export type Scope = z.infer<typeof scopeShape>;
