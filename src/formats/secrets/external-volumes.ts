import { z } from "zod";

/* The entry `external-volumes`: the PersistentVolumes whose data is outside the nodes. */

const termShape = z.looseObject({
  matchExpressions: z.array(z.looseObject({ values: z.array(z.string()).optional() })).optional(),
});

/** Keeps every field and adds none, because castle saves the spec of a volume to create it in another cluster. */
export const volumeSpecShape = z
  .looseObject({
    storageClassName: z.string(),
    persistentVolumeReclaimPolicy: z.string(),
    claimRef: z.object({ namespace: z.string(), name: z.string(), uid: z.string() }).partial(),
    nodeAffinity: z.object({ required: z.object({ nodeSelectorTerms: z.array(termShape) }) }),
    csi: z.looseObject({
      driver: z.string(),
      volumeHandle: z.string(),
      volumeAttributes: z.record(z.string(), z.string()).optional(),
    }),
    nfs: z.looseObject({ server: z.string() }),
    iscsi: z.looseObject({ targetPortal: z.string() }),
    local: z.looseObject({ path: z.string() }),
  })
  .partial();

const stringsShape = z.record(z.string(), z.string()).optional();
/** Keeps the whole spec, and the metadata that is valid in another cluster. */
export const volumeShape = z.object({
  metadata: z.object({ name: z.string(), labels: stringsShape, annotations: stringsShape }),
  spec: volumeSpecShape,
  status: z.object({ phase: z.string().optional() }).optional(),
});
export type VolumeObject = z.infer<typeof volumeShape>;

export const savedVolumesShape = z.object({
  /** The UID of the cluster that has these volumes. Only there does a missing volume mean that it was deleted. */
  cluster: z.string().optional(),
  volumes: z.array(volumeShape),
});
export type SavedVolumes = z.infer<typeof savedVolumesShape>;
