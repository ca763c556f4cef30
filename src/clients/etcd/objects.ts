import { CastleError } from "../../support/errors/castle-error.ts";
import type { Api } from "../kubernetes/model/read.ts";
import { type Keys, REGISTRY } from "./history.ts";
import { type Message, readStoredObject } from "./protobuf.ts";

/* Kubernetes stores custom resources as JSON, and its own kinds as protobuf (k8s.io/api/core/v1/generated.proto). */

/** The folder in etcd and the decoder, by the path of the list. */
const CORE_KINDS: Readonly<Record<string, readonly [string, (object: Message) => object]>> = {
  "/api/v1/persistentvolumes": ["persistentvolumes", decodeVolume],
  "/api/v1/services": ["services/specs", (object) => ({ spec: { clusterIP: object.message(2).text(3) } })],
  "/api/v1/nodes": ["minions", decodeNode],
  "/api/v1/pods": ["pods", decodePod],
};

/**
 * Serves cluster-wide lists from a snapshot: custom resources, and those fields of PersistentVolumes, Services, Nodes
 * and Pods that show where a volume's data is. A call fails with kubernetes/refused if the objects are encrypted.
 */
export function createSnapshotApi(keys: Keys): Api {
  return {
    call: async ({ path }) => {
      const [folder, decode] = CORE_KINDS[path] ?? [path.replace(/^\/apis\/([^/]+)\/[^/]+/, "$1")];
      if (folder.startsWith("/")) throw new Error(`a snapshot does not serve ${path}`);
      const items = [...keys]
        .filter(([key]) => key.startsWith(`${REGISTRY}${folder}/`))
        .map(([key, { value }]) => decodeObject(key, value, decode));
      return { status: 200, body: { items }, warnings: [] };
    },
  };
}

function decodeObject(key: string, value: Buffer, decode?: (object: Message) => object): unknown {
  if (value.toString("latin1", 0, 1) === "{") return JSON.parse(value.toString("utf8"));
  const object = readStoredObject(value);
  if (object === undefined || decode === undefined)
    throw new CastleError("kubernetes/refused", { message: `${key} in the backup is not readable` });
  const metadata = object.message(1);
  return {
    metadata: {
      name: metadata.text(1),
      namespace: metadata.text(3),
      creationTimestamp: new Date(1000 * Number(metadata.message(8).number(1))).toISOString(),
      labels: metadata.record(11),
      annotations: metadata.record(12),
    },
    ...decode(object),
  };
}

function decodeNode(object: Message): object {
  const status = object.message(3);
  const conditions = status.messages(4).map((one) => ({ type: one.text(1), status: one.text(2) }));
  return { status: { conditions, nodeInfo: { machineID: status.message(7).text(1) } } };
}

function decodePod(object: Message): object {
  const spec = object.message(2);
  const claims = spec.messages(1).flatMap((volume) => volume.message(2).messages(10));
  const volumes = claims.map((claim) => ({ persistentVolumeClaim: { claimName: claim.text(1) } }));
  return { spec: { nodeName: spec.text(10), volumes } };
}

function decodeVolume(object: Message): object {
  const spec = object.message(2);
  const source = spec.message(2);
  const optional = {
    claimRef: spec.messages(4).map((claim) => ({ namespace: claim.text(2), name: claim.text(3) })),
    nodeAffinity: spec.messages(9).map((affinity) => ({
      required: { nodeSelectorTerms: affinity.message(1).messages(1).map(decodeTerm) },
    })),
    hostPath: source.messages(3).map((folder) => ({ path: folder.text(1) })),
    nfs: source.messages(5).map((share) => ({ server: share.text(1) })),
    iscsi: source.messages(7).map((target) => ({ targetPortal: target.text(1) })),
    local: source.messages(20).map((folder) => ({ path: folder.text(1) })),
    csi: source
      .messages(22)
      .map((csi) => ({ driver: csi.text(1), volumeHandle: csi.text(2), volumeAttributes: csi.record(5) })),
  };
  const present = Object.entries(optional).flatMap(([name, found]) => found.map((one) => [name, one]));
  return {
    spec: { storageClassName: spec.text(6), ...Object.fromEntries(present) },
    status: { phase: object.message(3).text(1) },
  };
}

function decodeTerm(term: Message): object {
  const decode = (field: number) =>
    term
      .messages(field)
      .map((rule) => ({ key: rule.text(1), operator: rule.text(2), values: rule.list(3).map(String) }));
  return { matchExpressions: decode(1), matchFields: decode(2) };
}
