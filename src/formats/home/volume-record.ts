import { z } from "zod";

/* .castle/NAME/volumes.json: where the persistent volumes were when the API last responded. */

export const locatedVolumeShape = z.object({
  /** NAMESPACE/NAME, or "unclaimed". */
  claim: z.string(),
  /** The name of the PersistentVolume. */
  volume: z.string().optional(),
  storageClass: z.string().optional(),
  /** Its class created it. Static volumes of one class can be of any kind. */
  isProvisioned: z.boolean().optional(),
  place: z.enum(["nodes", "data-disk", "external"]),
  /** The folder on its node, for a `local` or `hostPath` volume. */
  path: z.string().optional(),
  /** Data is lost with all nodes of any one of these groups. Undefined: any node may have the only copy. */
  copies: z.array(z.array(z.string())).optional(),
  /** The Nodes whose labels `copies` was selected from. Any other machine may have the only copy. */
  comparedNodes: z.array(z.string()).optional(),
});
export type LocatedVolume = z.infer<typeof locatedVolumeShape>;

export const volumeRecordShape = z.object({
  at: z.string(),
  volumes: z.array(locatedVolumeShape).readonly(),
  /** `stopped`: no other data can have come since. `wiped`: a command has saved it, or was allowed to lose it. */
  state: z.enum(["stopped", "wiped"]).optional(),
});

export type VolumeRecord = z.infer<typeof volumeRecordShape>;
