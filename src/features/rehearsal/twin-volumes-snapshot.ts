import { encodeField, type Message, readStoredObject } from "../../clients/etcd/protobuf.ts";
import { SHARED_MOUNT_POINT } from "../../lab/machine/names.ts";
import { editSnapshot } from "../../cluster/backup/volumes/paused-workloads.ts";

/*
 * A PersistentVolume's source is immutable, and pods start as soon as the API does. So the twin's volumes are changed in
 * the snapshot, and their claims stay as they are. Field numbers: k8s.io/api/core/v1/generated.proto.
 */
const OBJECT = { metadata: 1, spec: 2 };
const METADATA = { annotations: 12, managedFields: 17 };
const SPEC = { source: 2, mountOptions: 7, nodeAffinity: 9 };
const SOURCE = { hostPath: 3, nfs: 5, local: 20 };
/** Kubernetes skips this field of an object. */
const PADDING = 15;

const VOLUME_KEYS = "/registry/persistentvolumes/";
/** A `local` volume must have an affinity. */
export const ANY_NODE = { key: "kubernetes.io/hostname", operator: "Exists" };

/**
 * A copy of the snapshot in which each of these volumes is the folder NAMESPACE/CLAIM that all nodes share. If that does
 * not exist, its pods do not start.
 * @param keepsAffinity the twin has all of the cluster's nodes
 */
export function redirectVolumes(
  snapshot: Buffer,
  volumes: readonly { readonly name: string; readonly claim: string }[],
  keepsAffinity: boolean,
): Buffer {
  const claims = new Map(volumes.map(({ name, claim }) => [VOLUME_KEYS + name, claim]));
  return editSnapshot(snapshot, (key, value) => {
    const claim = claims.get(key);
    const object = claim === undefined ? undefined : readStoredObject(value);
    if (object === undefined) return;
    const edited = redirect(object, `${SHARED_MOUNT_POINT}/${claim}`, keepsAffinity);
    // No record of the database may move. Dropping the managed fields makes room.
    const room = object.encoded.length - edited.length;
    if (room < 2) return;
    const odd = encodeField(PADDING, room % 2 === 0 ? "" : " ");
    Buffer.concat([edited, odd, Buffer.alloc(room - odd.length, encodeField(PADDING))]).copy(object.encoded);
  });
}

function redirect(object: Message, path: string, keepsAffinity: boolean): Buffer {
  const spec = object.message(OBJECT.spec);
  // The kubelet applies a pod's fsGroup to a local volume, but not to these.
  const keepsOwners = [SOURCE.hostPath, SOURCE.nfs].some(
    (field) => spec.message(SPEC.source).list(field).length > 0,
  );
  const source = keepsOwners
    ? encodeField(SOURCE.hostPath, encodePair(path, "Directory"))
    : encodeField(SOURCE.local, encodeField(1, path));
  const anyNode = encodeField(1, encodeField(1, encodeField(1, encodePair(ANY_NODE.key, ANY_NODE.operator))));
  const [affinity = anyNode] = keepsAffinity ? spec.list(SPEC.nodeAffinity) : [];
  return Buffer.concat([
    encodeField(
      OBJECT.metadata,
      object.message(OBJECT.metadata).omit(METADATA.managedFields),
      // Flux would fail to apply a volume of the repository again.
      encodeField(METADATA.annotations, encodePair("kustomize.toolkit.fluxcd.io/reconcile", "disabled")),
    ),
    encodeField(
      OBJECT.spec,
      spec.omit(...Object.values(SPEC)),
      encodeField(SPEC.source, source),
      encodeField(SPEC.nodeAffinity, affinity),
    ),
    object.omit(...Object.values(OBJECT)),
  ]);
}

function encodePair(first: string, second: string): Buffer {
  return Buffer.concat([encodeField(1, first), encodeField(2, second)]);
}
