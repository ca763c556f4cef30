import { z } from "zod";
import { CLUSTER_WIDE, defineKind, type ObjectOf } from "./kind.ts";
import {
  listOf,
  matchesSelector,
  type Metadata,
  optionalText,
  selectorShape,
  struct,
  text,
  type LabelSelector,
} from "./meta.ts";

export const PersistentVolumeClaims = defineKind("v1", "PersistentVolumeClaim", {
  spec: struct({
    storageClassName: optionalText,
    volumeName: optionalText,
    volumeMode: optionalText,
    accessModes: listOf(z.string()),
    resources: struct({ requests: struct({ storage: text }) }),
  }),
  status: struct({ phase: text, capacity: z.object({ storage: optionalText }).optional() }),
});
export type PersistentVolumeClaim = ObjectOf<typeof PersistentVolumeClaims>;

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

type VolumeSpec = z.infer<typeof volumeSpecShape>;

export function listAffinityTerms({ nodeAffinity }: VolumeSpec): readonly LabelSelector[] {
  return (nodeAffinity?.required.nodeSelectorTerms ?? []).map((term) => selectorShape.parse(term));
}

/** Whether the volume has a node affinity that selects this Node. Like Kubernetes, it compares only labels. */
export function matchesAffinity(spec: VolumeSpec, { metadata }: { readonly metadata: Metadata }): boolean {
  return listAffinityTerms(spec).some((term) => matchesSelector(metadata.labels, term));
}

export const PersistentVolumes = defineKind(
  "v1",
  "PersistentVolume",
  { spec: volumeSpecShape.prefault({}), status: struct({ phase: text }) },
  CLUSTER_WIDE,
);

const STORAGE = "storage.k8s.io/v1";
export const StorageClasses = defineKind(
  STORAGE,
  "StorageClass",
  { provisioner: text, volumeBindingMode: text },
  CLUSTER_WIDE,
);
export const VolumeAttachments = defineKind(
  STORAGE,
  "VolumeAttachment",
  { spec: struct({ attacher: text, nodeName: text }) },
  CLUSTER_WIDE,
);
