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
import { volumeSpecShape } from "../../../formats/secrets/external-volumes.ts";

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
