import { z } from "zod";
import { defineKind, type ObjectOf, type ResourceKind } from "./kind.ts";
import { conditions, count, flag, selectorShape, struct, text, timestamp } from "./meta.ts";
import { podSpecShape } from "./pod.ts";

/** The kinds of apps/v1 share these fields, and each leaves those of the others empty. */
const workloadFields = {
  spec: struct({
    replicas: z.number().default(1),
    paused: flag,
    selector: selectorShape.prefault({}),
    template: struct({ spec: podSpecShape }),
    updateStrategy: struct({ type: text, rollingUpdate: struct({ partition: count }) }),
  }),
  status: struct({
    observedGeneration: count,
    conditions,
    replicas: count,
    updatedReplicas: count,
    readyReplicas: count,
    availableReplicas: count,
    currentRevision: text,
    updateRevision: text,
    desiredNumberScheduled: count,
    currentNumberScheduled: count,
    updatedNumberScheduled: count,
    numberReady: count,
    numberAvailable: count,
  }),
};

export const Deployments = defineKind("apps/v1", "Deployment", workloadFields);
export const StatefulSets = defineKind("apps/v1", "StatefulSet", workloadFields);
export const DaemonSets = defineKind("apps/v1", "DaemonSet", workloadFields);
export const ReplicaSets = defineKind("apps/v1", "ReplicaSet", workloadFields);
export type Deployment = ObjectOf<typeof Deployments>;
export type ReplicaSet = ObjectOf<typeof ReplicaSets>;

/** An object that keeps pods running, and replaces them when its template changes. */
export type Workload = ObjectOf<typeof Deployments | typeof StatefulSets | typeof DaemonSets>;
export const WORKLOAD_KINDS: readonly ResourceKind<Workload>[] = [Deployments, StatefulSets, DaemonSets];

export const Jobs = defineKind("batch/v1", "Job", {
  status: struct({ conditions, active: count }),
});
export const CronJobs = defineKind("batch/v1", "CronJob", {
  spec: struct({ suspend: flag }),
  status: struct({ lastSuccessfulTime: timestamp }),
});
