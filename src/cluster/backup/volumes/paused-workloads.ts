import { z } from "zod";
import { EtcdHistory } from "../../../clients/etcd/history.ts";
import { extractDatabase } from "../../../clients/etcd/integrity.ts";
import { type Message, readStoredObject } from "../../../clients/etcd/protobuf.ts";
import { Leases } from "../../../clients/kubernetes/model/core.ts";
import { objectPath, type ResourceKind } from "../../../clients/kubernetes/model/kind.ts";
import { type Api, find, list, remove } from "../../../clients/kubernetes/model/read.ts";
import { computeDigest } from "../../../support/sha256.ts";
import { NODE_STATE_PATH } from "../../../formats/cluster/data-disk.ts";
import { STORAGE_NAMESPACE } from "../../../manifests/platform/storage/layout.ts";
import { SETTINGS_FOLDER } from "../schedule/settings.ts";

/*
 * The provisioner and scheduled backups must not run on a restored etcd until the disks match it. Their pods start as
 * soon as the API does, so they are paused in the snapshot itself: docs/concepts/decisions/storage.md.
 */

/** Each path is replaced by one of the same length, so that no record of the database moves. */
const PAUSES = [
  // The provisioner waits for this file.
  [`${NODE_STATE_PATH}/adopted`, `${NODE_STATE_PATH}/pending`],
  // A backup fails without its settings.
  [SETTINGS_FOLDER, "/.restore"],
] as const;

const WORKLOADS = new RegExp(
  `^/registry/(?:pods|replicasets|deployments|jobs|cronjobs)/${STORAGE_NAMESPACE}/`,
);

/**
 * A copy of the snapshot in which both are paused until castle applies them again.
 * @param claims no pod starts with one of these, no new pod is scheduled, and Helm waits, until `resumeLeaders`
 */
export function pauseWorkloads(snapshot: Buffer, claims: readonly string[] = []): Buffer {
  return editSnapshot(snapshot, (key, value) => {
    if (claims.length > 0 && LEADERS.test(key)) pauseLeader(value);
    if (key.startsWith("/registry/pods/")) hideClaims(value, key.split("/")[3], claims);
    if (!WORKLOADS.test(key)) return;
    for (const [path, paused] of PAUSES)
      for (let at = value.indexOf(path); at !== -1; at = value.indexOf(path, at + 1)) value.write(paused, at);
  });
}

/** A copy of the snapshot with the changes that `edit` writes into the values, which are views of the database. */
export function editSnapshot(snapshot: Buffer, edit: (key: string, value: Buffer) => void): Buffer {
  const copy = Buffer.from(snapshot);
  const database = extractDatabase(copy, "the backup");
  for (const [key, { value }] of new EtcdHistory(database).keysAt()) edit(key, value);
  computeDigest("sha256", database).copy(copy, database.byteLength);
  return copy;
}

export function readSpec(value: Buffer): Message | undefined {
  return readStoredObject(value)?.message(2);
}

/** Writes the names of these claims in upper case. No such claim exists, so the kubelet does not start the pod. */
function hideClaims(pod: Buffer, namespace: string | undefined, claims: readonly string[]): void {
  const volumes = claims.length === 0 ? [] : (readSpec(pod)?.messages(1) ?? []);
  for (const name of volumes.flatMap((volume) => volume.message(2).message(10).list(1))) {
    if (claims.includes(`${namespace}/${name.toString()}`)) name.write(name.toString().toUpperCase());
  }
}

/** helm-controller would remediate a release whose pods cannot start, which may delete its claims. */
const LEADERS =
  /^\/registry\/leases\/(?:kube-system\/kube-scheduler|[^/]+\/helm-controller-leader-election)$/;
const HOLDER = "castle-restore";
/** The field leaseDurationSeconds with 2^21, which is 24 days. */
const LONG_DURATION = Buffer.of(0x10, 0x80, 0x80, 0x80, 0x01);

/** Gives a leader's Lease to a holder that does not exist. Its shorter name makes room for the longer duration. */
export function pauseLeader(lease: Buffer): void {
  const spec = readSpec(lease);
  const [holder] = spec?.list(1) ?? [];
  // Both numbers must take one byte.
  if (
    holder === undefined ||
    holder.length < HOLDER.length + 3 ||
    holder.length > 127 ||
    Number(spec?.number(2)) > 127
  )
    return;
  const name = Buffer.from(HOLDER.padEnd(holder.length - 3, "-"));
  Buffer.concat([Buffer.of(name.length), name, LONG_DURATION]).copy(
    lease,
    holder.byteOffset - lease.byteOffset - 1,
  );
}

export async function resumeLeaders(api: Api, signal: AbortSignal): Promise<void> {
  for (const { metadata, spec } of await list(api, Leases, { signal }))
    if (spec.holderIdentity.startsWith(HOLDER)) await remove(api, Leases, { ...metadata, signal });
}

/** The elections of Kubernetes' own controllers, Flux, and cert-manager. Other Leases may be locks with a meaning. */
const ELECTIONS = /^(?:kube-controller-manager|kube-scheduler|cert-manager-controller|.+-leader-election)$/;

/**
 * Deletes the Leases of leaders that ended with the former etcd. Their successors would wait for the whole duration of each,
 * however old it is: 35 seconds for Flux. Best effort.
 * @param revision that of the snapshot. A Lease that was written since has a running leader.
 */
export async function endFormerElections(api: Api, revision: bigint, signal: AbortSignal): Promise<void> {
  for (const { metadata } of await list(api, Leases, { signal })) {
    const { name, resourceVersion = "0" } = metadata;
    if (!ELECTIONS.test(name) || BigInt(resourceVersion) > revision) continue;
    const body = { preconditions: { resourceVersion } };
    await api.call({ method: "DELETE", path: objectPath(Leases, metadata), body, signal });
  }
}

const specShape = z.object({ spec: z.unknown() });

/** Whether this workload of castle's storage is still as a restore has left it. */
export async function isPaused(
  api: Api,
  kind: ResourceKind,
  name: string,
  signal: AbortSignal,
): Promise<boolean> {
  const found = await find(
    api,
    { ...kind, shape: specShape },
    { namespace: STORAGE_NAMESPACE, name, signal },
  );
  return PAUSES.some(([, paused]) => JSON.stringify(found ?? {}).includes(paused));
}
