import { z } from "zod";
import type { Keys } from "../../../clients/etcd/history.ts";
import { flag, objectShape, text } from "../../../clients/kubernetes/model/meta.ts";
import { readStored, type Stored } from "./stored-objects.ts";

export const DEFAULT_PATH = "/var/lib/longhorn/";
export const DEGRADED_SETTING = "allow-volume-creation-with-degraded-availability";

const replicaShape = objectShape.extend({
  spec: z.object({
    volumeName: text,
    nodeID: text,
    diskPath: text,
    dataDirectoryName: text,
    /** Empty until it has all data. It stays when the replica fails. */
    healthyAt: text,
    lastHealthyAt: text,
    failedAt: text,
    active: flag,
  }),
});
const volumeShape = objectShape.extend({
  spec: z.object({ size: z.coerce.number(), dataEngine: text, dataSource: text }),
  status: z
    .object({
      kubernetesStatus: z.object({ namespace: text, pvcName: text }).prefault({}),
      restoreRequired: flag,
      cloneStatus: z.object({ state: text }).prefault({}),
    })
    .prefault({}),
});
const engineShape = z.object({ spec: z.object({ volumeName: text }) });
const nodeShape = objectShape.extend({
  spec: z.object({ disks: z.record(z.string(), z.object({ path: text, diskType: text })).nullish() }),
  status: z
    .object({ diskStatus: z.record(z.string(), z.looseObject({ diskUUID: text })).nullish() })
    .prefault({}),
});
const orphanShape = z.object({
  spec: z.object({ nodeID: text, parameters: z.object({ DataName: text }).nullish() }),
});
const settingShape = objectShape.extend({ value: text });

export type Replica = Stored<z.infer<typeof replicaShape>>;

export type LonghornNode = Stored<z.infer<typeof nodeShape>>;

export interface LonghornVolume {
  readonly key: string;
  readonly name: string;
  /** NAMESPACE/NAME, or else the volume's name. */
  readonly claim: string;
  readonly size: number;
  /** The replicas of the v2 data engine are not folders. */
  readonly isV2: boolean;
  /** Longhorn copies a backup of its own, or another volume, into it. That includes a standby volume. */
  readonly isBeingFilled: boolean;
  readonly replicas: readonly Replica[];
  /** Their keys. */
  readonly engines: readonly string[];
}

export interface LonghornObjects {
  readonly nodes: readonly LonghornNode[];
  readonly orphans: readonly Stored<z.infer<typeof orphanShape>>[];
  /** Longhorn does not attach a new volume before each of its replicas has a node. */
  readonly needsAllReplicas: boolean;
  /** Of the disk that Longhorn gives to a new node. Undefined if that depends on the node's labels. */
  readonly defaultPath: string | undefined;
  readonly volumes: readonly LonghornVolume[];
  /** Longhorn deletes the folders that no Replica names. */
  readonly deletesOrphans: boolean;
}

/** Has no nodes if Longhorn is not installed. @returns undefined if its objects are not readable */
export function readLonghorn(keys: Keys): LonghornObjects | undefined {
  const volumes = readStored(keys, "longhorn.io/volumes", volumeShape);
  const replicas = readStored(keys, "longhorn.io/replicas", replicaShape);
  const engines = readStored(keys, "longhorn.io/engines", engineShape);
  const nodes = readStored(keys, "longhorn.io/nodes", nodeShape);
  const settings = readStored(keys, "longhorn.io/settings", settingShape);
  const orphans = readStored(keys, "longhorn.io/orphans", orphanShape);
  if (!volumes || !replicas || !engines || !nodes || !settings || !orphans) return undefined;
  const getSetting = (name: string) => settings.find(({ metadata }) => metadata.name === name)?.value;
  return {
    nodes,
    orphans,
    needsAllReplicas: getSetting(DEGRADED_SETTING) === "false",
    defaultPath:
      getSetting("create-default-disk-labeled-nodes") === "true"
        ? undefined
        : getSetting("default-data-path") || DEFAULT_PATH,
    volumes: volumes.map(
      ({ key, metadata: { name }, spec, status: { kubernetesStatus: pvc, ...status } }) => ({
        key,
        name,
        claim: pvc.pvcName === "" ? name : `${pvc.namespace}/${pvc.pvcName}`,
        size: spec.size,
        isV2: spec.dataEngine === "v2",
        isBeingFilled:
          status.restoreRequired ||
          (/^(vol|snap):/.test(spec.dataSource) &&
            ["", "initiated", "failed"].includes(status.cloneStatus.state)),
        replicas: replicas.filter((one) => one.spec.volumeName === name && !one.metadata.deletionTimestamp),
        engines: engines.flatMap((one) => (one.spec.volumeName === name ? one.key : [])),
      }),
    ),
    deletesOrphans: settings.some(
      ({ metadata: { name }, value }) =>
        /^orphan-(resource-)?auto-deletion$/.test(name) && /true|replica-data/.test(value),
    ),
  };
}

export function isHealthy({ spec }: Replica): boolean {
  return spec.healthyAt !== "" && spec.failedAt === "";
}
