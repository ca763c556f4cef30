import { z } from "zod";
import type { Infer } from "../../support/documents.ts";

/* The entry `begun-restore`. */

export const begunRestoreShape = z.object({
  backup: z.string(),
  /** etcd has not been started from the snapshot yet. Data that a control plane still has may be removed at any moment. */
  etcd: z.boolean().optional(),
  /** NAMESPACE/NAME of the claims that start empty, which a later run could no longer tell. */
  emptyClaims: z.array(z.string()).optional(),
  /** The data disks do not have all of the backup's volumes yet. */
  volumes: z.boolean().optional(),
  /** The snapshots of the data that it replaces. Their holds do not outlive etcd. */
  saved: z
    .array(z.object({ claim: z.string(), snapshot: z.string(), taken: z.string(), backup: z.string() }))
    .readonly()
    .optional(),
});

/** etcd has to be restored from this backup. Creating the cluster with an empty etcd would lose its data. */
export type InterruptedRestore = { readonly verb: "restore" } & Infer<typeof begunRestoreShape>;
