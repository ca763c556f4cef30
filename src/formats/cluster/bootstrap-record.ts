import { z } from "zod";

/* The record of what castle has applied from the list `bootstrap`. */

/** It is in the cluster, so a new cluster has none, and a restored one has the backup's. */
export const RECORD = { namespace: "kube-system", name: "castle-bootstrap" } as const;

export const itemShape = z.object({
  /** Of the object or chart in castle.yaml. */
  hash: z.string(),
  /** "found": it is not castle's, or no longer. */
  state: z.enum(["pending", "applied", "found"]),
  /** Helm's, after castle's last change. */
  revision: z.number().optional(),
});
export type Item = z.infer<typeof itemShape>;
/** By the name of each object and release. */
export type Installed = Record<string, Item>;
