import { CastleError } from "../../../../support/errors/castle-error.ts";
import { ignoreFailure, isFailure } from "../../../../support/errors/failure.ts";
import { type Node, Nodes } from "../../../../clients/kubernetes/model/core.ts";
import { isReady, isTerminating } from "../../../../clients/kubernetes/model/meta.ts";
import { listClaimNames, type Pod, Pods } from "../../../../clients/kubernetes/model/pod.ts";
import { find, list } from "../../../../clients/kubernetes/model/read.ts";
import {
  matchesAffinity,
  PersistentVolumeClaims,
  PersistentVolumes,
} from "../../../../clients/kubernetes/model/storage.ts";
import { sha256 } from "../../../../support/sha256.ts";
import { findFolder } from "../../../volumes/foreign.ts";
import { type VolumeObject, volumeShape } from "../../../../formats/secrets/external-volumes.ts";
import {
  type Claim,
  type VolumeLocation,
  volumePath,
} from "../../../../manifests/platform/storage/layout.ts";
import { runInMover, type TemporaryMover } from "../../../volumes/mover.ts";
import type { VolumeAccess } from "../stop-workloads.ts";
import { TEMPORARY_LABEL } from "../../../../formats/kubernetes-keys.ts";
import { HOST, type PodWait, pinTo, type TemporaryPods } from "./temporary-pods.ts";

/** A claim's volume, as a temporary mover reaches it. */
export interface Mounted extends VolumeLocation {
  readonly via: Required<TemporaryMover>;
  /** For a folder of the node: the mount point of its file system. */
  readonly mountPoint: string | undefined;
  /** UID:GID of a pod that uses it, if the pod declares them. */
  readonly user: string | undefined;
  readonly volume: VolumeObject;
  /** It is the mount of an application's pod, and ends with that pod. */
  readonly isBorrowed: boolean;
  readonly release: () => Promise<void>;
}

export interface MountRequest extends PodWait {
  readonly claim: Claim;
  /** The node on which it was last seen. */
  readonly node: string | undefined;
  readonly isWritable: boolean;
  /** Runs before a folder of a node is mounted. */
  readonly prepareFolder?: (node: string, path: string) => Promise<void>;
}

export function podFolder({ metadata }: Pod): string {
  return `/var/lib/kubelet/pods/${metadata.uid}/volumes`;
}

/** Mounts a claim where its pods run. A claim without a volume gets one. @throws CastleError volume/…, kubernetes/… */
export async function mountClaim(pods: TemporaryPods, request: MountRequest): Promise<Mounted> {
  const { claim, isWritable } = request;
  const users = await listUsers(pods, claim);
  const { node, pod, volume } = await attach(pods, request, users);
  const isBorrowed = pod !== undefined && users.includes(pod);
  const release = async () => {
    if (pod !== undefined && !isBorrowed) await pods.delete(pod.metadata).catch(ignoreFailure);
  };
  const [mounts, folder] = [await listMounts(pods, node), findFolder(volume)];
  if (!isWritable && folder !== undefined && "hostPath" in volume.spec)
    await assertOutsideKubelet(pods, node, folder);
  const suffix = `/${volume.metadata.name}${volume.spec.csi === undefined ? "" : "/mount"}`;
  const isDirect = pod === undefined || "hostPath" in volume.spec;
  const path = isDirect
    ? folder
    : mounts.find((one) => one.startsWith(podFolder(pod)) && one.endsWith(suffix));
  if (path === undefined) {
    await release();
    throw new CastleError("volume/not-mounted", { message: `Its volume is not mounted on ${node}` });
  }
  const bind = { source: HOST + path, target: volumePath(claim), isWritable, isMountPoint: !isDirect };
  return {
    claim,
    node,
    volume,
    isBorrowed,
    release,
    via: { pod: await pods.provideMover(node), bind },
    mountPoint: folder === undefined ? undefined : findMountPoint(mounts, folder),
    user: users.map(findUser).find(Boolean),
  };
}

const KUBELET_ROOT = "/run/containerd/io.containerd.runtime.v2.task/system/kubelet/rootfs";
const FIND_FILE = '[ ! -d "$1" ] || find "$1" ! -type d | head -n 1';

/**
 * The kubelet resolves a `subPath` in its own container, which has only some of the node's folders. With the `hostPath`
 * /var/photos and the `subPath` app, a pod writes to that container's /var/photos/app, and the node's folder stays empty.
 * @throws CastleError volume/not-mounted
 */
export async function assertOutsideKubelet(pods: TemporaryPods, node: string, folder: string): Promise<void> {
  const { api, signal } = pods;
  const via = { pod: await pods.provideMover(node) };
  const args = [HOST + KUBELET_ROOT + folder];
  if ((await runInMover(api, { node, via, script: FIND_FILE, args, signal })) === "") return;
  throw new CastleError("volume/not-mounted", {
    message: `Because of a subPath, its files are not in ${folder} on ${node} but in the kubelet's container, which loses them at its next restart (see "A hostPath volume with a subPath" in docs/tasks/troubleshooting.md)`,
    hint: "move the files as described there",
  });
}

/** OpenEBS' ZFS and LVM drivers mount a volume only once, unless its class has `shared`. */
const SECOND_MOUNT = /already mounted/;

async function attach(pods: TemporaryPods, request: MountRequest, users: readonly Pod[]) {
  const { api, signal } = pods;
  const { claim } = request;
  const running = users.find((pod) => pod.status.phase === "Running");
  const [nodes, bound] = await Promise.all([list(api, Nodes, { signal }), readBoundVolume(pods, claim)]);
  const former = (running ?? users[0])?.spec.nodeName ?? chooseFormer(nodes, request);
  const folder = bound && findFolder(bound);
  const pinned =
    bound !== undefined && (folder ?? running) !== undefined ? chooseNode(nodes, bound, former) : undefined;
  if (bound !== undefined && pinned !== undefined) {
    if (folder !== undefined) await request.prepareFolder?.(pinned, folder);
    if ("hostPath" in bound.spec) return { node: pinned, volume: bound, pod: undefined };
    if (running !== undefined && String(bound.spec["accessModes"]).includes("ReadWriteOncePod"))
      return { node: pinned, volume: bound, pod: running };
  }
  const placement = pinned === undefined ? prefer(nodes, former ?? claim.namespace) : pinTo(pinned);
  const isRefused = (reason: string) => running !== undefined && SECOND_MOUNT.test(reason);
  const isHopeless = (reason: string) => isRefused(reason) || request.isHopeless?.(reason) === true;
  const pod = await pods.mount(claim, placement, { ...request, isHopeless }).catch((error: unknown) => {
    if (running === undefined || !isFailure(error)) throw error;
    // A quota or a policy may refuse another pod.
    if (error.code === "kubernetes/rejected" || isRefused(error.message)) return running;
    // Other CSI drivers refuse a second mount with other messages. A restore gets the error instead of the running pod.
    if (error.code === "volume/not-mounted" && !request.isWritable && bound?.spec.csi !== undefined)
      return running;
    throw error;
  });
  const volume = bound ?? (await readBoundVolume(pods, claim));
  if (volume === undefined) throw new CastleError("volume/not-found", { message: "Its volume was deleted" });
  return { node: pod.spec.nodeName ?? "", volume, pod };
}

/** Whether the claim is gone, or is being deleted and no application uses it any more. */
export async function isDeleted(
  { api, signal }: Omit<VolumeAccess, "report">,
  claim: Claim,
): Promise<boolean> {
  const found = await find(api, PersistentVolumeClaims, { ...claim, signal });
  if (found === undefined) return true;
  if (!isTerminating(found)) return false;
  return (await listUsers({ api, signal }, claim)).every(({ status }) => status.phase !== "Running");
}

async function listUsers({ api, signal }: Omit<VolumeAccess, "report">, claim: Claim): Promise<Pod[]> {
  return (await list(api, Pods, { namespace: claim.namespace, signal })).filter(
    ({ metadata, spec }) =>
      listClaimNames(spec).includes(claim.name) && !(TEMPORARY_LABEL in metadata.labels),
  );
}

export async function readBoundVolume(
  { api, signal }: Omit<VolumeAccess, "report">,
  claim: Claim,
): Promise<VolumeObject | undefined> {
  const name = (await find(api, PersistentVolumeClaims, { ...claim, signal }))?.spec.volumeName;
  return name === undefined
    ? undefined
    : find(api, { ...PersistentVolumes, shape: volumeShape }, { name, signal });
}

/** A restore whose node is unknown goes to the only node on which pods can start, if there is just one. */
function chooseFormer(nodes: readonly Node[], { node, isWritable }: MountRequest): string | undefined {
  const [only, other] = nodes.filter(({ spec }) => spec.taints.length === 0);
  return node ?? (isWritable && other === undefined ? only?.metadata.name : undefined);
}

function chooseNode(nodes: readonly Node[], { spec }: VolumeObject, former: string | undefined): string {
  const allowed = nodes.filter((node) => spec.nodeAffinity === undefined || matchesAffinity(spec, node));
  const node = allowed.length === 1 ? allowed[0] : allowed.find(({ metadata }) => metadata.name === former);
  if (node !== undefined && isReady(node)) return node.metadata.name;
  const unknown =
    allowed.length === 0 ? "Its node is not in the cluster" : "No pod shows which node has its folder";
  throw new CastleError("volume/unreachable", {
    message: node === undefined ? unknown : `Its node ${node.metadata.name} is not Ready`,
  });
}

/** The scheduler has to place this pod, because it also asks for the volume. */
function prefer(nodes: readonly Node[], former: string): object {
  const ready = nodes.filter(isReady);
  const open = ready.filter(({ spec }) => spec.taints.length === 0);
  // The claims of a node that is gone stay together, because one pod may need several.
  const node =
    ready.find(({ metadata }) => metadata.name === former) ??
    open[Number.parseInt(sha256(former).slice(0, 6), 16) % open.length];
  if (node === undefined) return {};
  const preference = {
    matchFields: [{ key: "metadata.name", operator: "In", values: [node.metadata.name] }],
  };
  return {
    tolerations: node.spec.taints.map(({ key }) => ({ key, operator: "Exists" })),
    affinity: {
      nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, preference }] },
    },
  };
}

function findUser({ spec }: Pod): string | undefined {
  const { runAsUser, runAsGroup, fsGroup } = {
    ...spec.securityContext,
    ...spec.containers[0]?.securityContext,
  };
  return runAsUser ? `${runAsUser}:${runAsGroup ?? fsGroup ?? runAsUser}` : undefined;
}

/** The node's mount points. Unlike `df`, this touches no file system, so a server that hangs does not block it. */
export async function listMounts(pods: TemporaryPods, node: string): Promise<readonly string[]> {
  const script = "cut -d' ' -f5 /proc/self/mountinfo";
  const output = await runInMover(pods.api, {
    node,
    via: { pod: await pods.provideMover(node) },
    script,
    signal: pods.signal,
  });
  return output.split("\n").flatMap((path) => (path.startsWith(`${HOST}/`) ? path.slice(HOST.length) : []));
}

function findMountPoint(mounts: readonly string[], folder: string): string {
  return (
    mounts
      .filter((path) => `${folder}/`.startsWith(`${path}/`))
      .toSorted()
      .at(-1) ?? "/"
  );
}

export function asUser(mounted: Mounted, user: string | undefined): Mounted {
  const { pod, bind } = mounted.via;
  return { ...mounted, via: { pod, bind: { ...bind, user } } };
}

/** How long a file system may take to respond, and how often it is asked. */
const RESPONSE_TIMEOUT_MS = 60_000;
const WATCH_INTERVAL_MS = 10_000;

/** Ends the work if the volume stops responding, because NFS would wait forever. @throws CastleError volume/unreachable */
export async function whileResponding<T>(
  { api, signal: outer }: Omit<VolumeAccess, "report">,
  { node, via }: Mounted,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const ended = new AbortController();
  const signal = AbortSignal.any([outer, ended.signal]);
  const idleTimer = setTimeout(() => ended.abort(), RESPONSE_TIMEOUT_MS + WATCH_INTERVAL_MS);
  const command = {
    node,
    via: { pod: via.pod },
    script: 'stat -f "$1" || true',
    args: [via.bind.source],
    signal,
  };
  const ask = () => void Promise.allSettled([runInMover(api, command).then(() => idleTimer.refresh())]);
  const asking = setInterval(ask, WATCH_INTERVAL_MS);
  try {
    return await work(signal);
  } catch (error) {
    if (!ended.signal.aborted) throw error;
    throw new CastleError("volume/unreachable", {
      message: `Its file system has not responded on ${node} for ${RESPONSE_TIMEOUT_MS / 1000} s`,
    });
  } finally {
    clearInterval(asking);
    clearTimeout(idleTimer);
    ended.abort();
  }
}

/** Runs a script with the volume's path in $VOLUME. */
export function runOnVolume(
  access: Omit<VolumeAccess, "report">,
  mounted: Mounted,
  script: string,
  args: readonly string[] = [],
): Promise<string> {
  const { node, via } = mounted;
  return whileResponding(access, mounted, (signal) =>
    runInMover(access.api, { node, via, script, args, signal }),
  );
}

/** UID:GID for a server that does not trust root. An image may change its user by itself, and then owns the top folder. */
export async function findShareUser(
  access: Omit<VolumeAccess, "report">,
  mounted: Mounted,
  recorded: string | undefined,
): Promise<string> {
  const owner =
    '{ stat -c %u:%g "$VOLUME" "$VOLUME"/* || true; echo 65534:65534; } | grep -v ^0: | head -n 1';
  return mounted.user ?? recorded ?? (await runOnVolume(access, mounted, owner)).trim();
}
