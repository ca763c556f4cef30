import { mapValues } from "es-toolkit";
import { z } from "zod";
import { CLUSTER_WIDE, defineKind, type ObjectOf } from "./kind.ts";
import {
  conditions,
  count,
  flag,
  listOf,
  optionalText,
  selectorShape,
  strings,
  struct,
  text,
  timestamp,
} from "./meta.ts";

const conditioned = { status: struct({ conditions }) };

export const Namespaces = defineKind("v1", "Namespace", conditioned, CLUSTER_WIDE);

export const Nodes = defineKind(
  "v1",
  "Node",
  {
    spec: struct({
      unschedulable: flag,
      /** With all their fields, because a patch replaces the whole list. */
      taints: listOf(z.looseObject({ key: text, value: optionalText, effect: text })),
    }),
    status: struct({
      conditions,
      addresses: listOf(z.object({ type: text, address: text })),
      allocatable: z.object({ memory: optionalText }).optional(),
      nodeInfo: struct({
        kubeletVersion: text,
        containerRuntimeVersion: text,
        architecture: text,
        machineID: text,
        osImage: text,
      }),
    }),
  },
  CLUSTER_WIDE,
);
export type Node = ObjectOf<typeof Nodes>;

export const Leases = defineKind("coordination.k8s.io/v1", "Lease", {
  spec: struct({ holderIdentity: text, renewTime: timestamp }),
});

/** The values are base64. */
export const Secrets = defineKind("v1", "Secret", { type: text, data: strings });
export const ConfigMaps = defineKind("v1", "ConfigMap", { data: strings, binaryData: strings });

/** The entries of a Secret as text. */
export function decodeSecret({ data }: ObjectOf<typeof Secrets>): Readonly<Record<string, string>> {
  return mapValues(data, (value) => Buffer.from(value, "base64").toString("utf8"));
}

export const ServiceAccounts = defineKind("v1", "ServiceAccount", {
  imagePullSecrets: listOf(z.object({ name: text })),
});

export const Events = defineKind("v1", "Event", {
  type: text,
  reason: text,
  message: text,
  /** The number of occurrences. */
  count: z.number().default(1).catch(1),
  lastTimestamp: timestamp,
  involvedObject: struct({
    kind: text,
    namespace: text,
    name: text,
    uid: optionalText,
    fieldPath: optionalText,
  }),
});
export type Event = ObjectOf<typeof Events>;

export interface EventSelector {
  readonly namespace: string;
  readonly fieldSelector: string;
}

/** Selects the events of one object, for `list` and its variants. */
export function selectEvents(
  kind: string,
  { namespace, name }: { namespace: string; name: string },
): EventSelector {
  return { namespace, fieldSelector: `involvedObject.kind=${kind},involvedObject.name=${name}` };
}

export const PodDisruptionBudgets = defineKind("policy/v1", "PodDisruptionBudget", {
  /** Without a selector, a budget covers no pods. */
  spec: struct({ selector: selectorShape.optional() }),
  status: struct({ currentHealthy: count, desiredHealthy: count, expectedPods: count }),
});

export const CustomResourceDefinitions = defineKind(
  "apiextensions.k8s.io/v1",
  "CustomResourceDefinition",
  {
    spec: struct({
      group: text,
      names: struct({ plural: text }),
      versions: listOf(z.object({ name: text, served: flag, storage: flag })),
      conversion: struct({ strategy: text }),
    }),
  },
  CLUSTER_WIDE,
);
