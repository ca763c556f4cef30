import type { Keys } from "../../../clients/etcd/history.ts";
import { readStoredObject } from "../../../clients/etcd/protobuf.ts";
import { metadataShape } from "../../../clients/kubernetes/model/meta.ts";
import { parseQuantity } from "../../../manifests/read/schema/formats.ts";
import { nameWorkload } from "../../../clients/kubernetes/model/pod.ts";

export interface SnapshotPod {
  readonly namespace: string;
  readonly name: string;
  readonly workload: string;
  readonly claims: readonly string[];
  /** Set if it exists only for that node: a static pod, or one of a DaemonSet. */
  readonly node: string | undefined;
  /** Where it ran. */
  readonly nodeName: string;
  readonly hasFinished: boolean;
  /** Bytes of memory that its containers request. */
  readonly requested: number;
  /** The same, as the node names them. */
  readonly imageNames: readonly string[];
  /** Those that its node has pulled, as its manifest names them. */
  readonly images: readonly string[];
}

/** Field numbers: k8s.io/api/core/v1/generated.proto. */
export function listSnapshotPods(keys: Keys): readonly SnapshotPod[] {
  return [...keys].flatMap(([key, { value }]) => {
    const pod = key.startsWith("/registry/pods/") ? readStoredObject(value) : undefined;
    if (pod === undefined) return [];
    const [metadata, spec, status] = [pod.message(1), pod.message(2), pod.message(3)];
    const statuses = [...status.messages(8), ...status.messages(10)];
    const pulled = new Set(statuses.flatMap((one) => (one.text(7) === "" ? [] : one.text(1))));
    const requests = spec.messages(2).flatMap((container) => container.message(8).messages(2));
    const ownerReferences = metadata
      .messages(13)
      .map((owner) => ({ kind: owner.text(1), name: owner.text(3), controller: owner.number(6) === 1n }));
    const isPerNode = ownerReferences.some(({ kind }) => ["DaemonSet", "Node"].includes(kind));
    const [namespace, name, labels] = [metadata.text(3), metadata.text(1), metadata.record(11)];
    const claims = spec.messages(1).flatMap((volume) => volume.message(2).messages(10));
    return {
      namespace,
      name,
      workload: nameWorkload({ metadata: metadataShape.parse({ namespace, name, labels, ownerReferences }) }),
      claims: claims.map((claim) => `${namespace}/${claim.text(1)}`),
      node: isPerNode ? spec.text(10) : undefined,
      nodeName: spec.text(10),
      hasFinished: ["Succeeded", "Failed"].includes(status.text(1)),
      requested: requests
        .filter((entry) => entry.text(1) === "memory")
        .reduce((sum, entry) => sum + parseQuantity(entry.message(2).text(1)), 0),
      imageNames: statuses.flatMap((one) => [one.text(6), one.text(7)]),
      images: [...spec.messages(20), ...spec.messages(2)].flatMap((one) =>
        pulled.has(one.text(1)) ? one.text(2) : [],
      ),
    };
  });
}

export const NODE_KEYS = "/registry/minions/";

/** The bytes of the pods' images. Each node lists only its 50 largest. */
export function measureImages(keys: Keys, pods: readonly SnapshotPod[]): number {
  const used = new Set(pods.flatMap(({ imageNames }) => imageNames));
  const sizes = new Map<string, number>();
  for (const [key, { value }] of keys) {
    if (!key.startsWith(NODE_KEYS)) continue;
    for (const image of readStoredObject(value)?.message(3).messages(8) ?? []) {
      const name = image
        .list(1)
        .map(String)
        .find((one) => used.has(one));
      if (name !== undefined) sizes.set(name, Number(image.number(2)));
    }
  }
  return [...sizes.values()].reduce((sum, size) => sum + size, 0);
}
