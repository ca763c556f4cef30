import { z } from "zod";
import { parentShape } from "./origin.ts";

/* What a cluster remembers of its backups. The entry `backup-lineage` of the secret store has a copy for a new etcd. */

/** A ConfigMap, with the record as JSON under the key `lineage`. */
export const LINEAGE_RECORD = { namespace: "kube-system", name: "castle-backups" } as const;

export const lineageShape = z.object({
  id: z.string(),
  parent: parentShape.optional(),
  /** Where the machines were when this was written, as in `Origin`. */
  hypervisor: z.string(),
  /** `castle down` has deleted them. */
  isDown: z.boolean().optional(),
  /** Of the last backup in any location. */
  counter: z.int().optional(),
  /** The last backup in the usual location. */
  last: z.object({ name: z.string(), counter: z.int(), place: z.string() }).optional(),
});

export type Lineage = Readonly<z.infer<typeof lineageShape>>;
