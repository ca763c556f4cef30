/* Data that a workload keeps in a node's folder without a claim. No backup contains it. */
import { posix } from "node:path";
import { z } from "zod";
import { Nodes } from "../../clients/kubernetes/model/core.ts";
import { defineKind } from "../../clients/kubernetes/model/kind.ts";
import {
  flag,
  listOf,
  type Metadata,
  optionalText,
  selectorShape,
  strings,
  struct,
  text,
} from "../../clients/kubernetes/model/meta.ts";
import { findOwner } from "../../clients/kubernetes/model/pod.ts";
import { type Api, list } from "../../clients/kubernetes/model/read.ts";
import { STORAGE_NAMESPACE } from "../../manifests/platform/storage/layout.ts";
import type { VolumeSelection } from "../../spec/castle.ts";
import { matchesPattern } from "../../support/pattern.ts";
import { TEMPORARY_LABEL } from "../../formats/kubernetes-keys.ts";
import { findFolder, listAllVolumes } from "./foreign.ts";
import { HOSTNAME } from "./persistent-volumes.ts";
import { SYSTEM_FOLDER } from "./system-folders.ts";

export interface NodeFolder {
  /** Undefined if the workload has no pod on a node, and is not tied to one. */
  readonly node: string | undefined;
  readonly path: string;
}

export interface HostFolder extends NodeFolder {
  /** NAMESPACE/NAME of the Deployment, StatefulSet, CronJob, other owner, or pod. */
  readonly workload: string;
  readonly isExcluded: boolean;
}

const containers = listOf(
  z.object({ volumeMounts: listOf(z.object({ name: text, readOnly: flag, subPath: text })) }),
);
const specShape = struct({
  nodeName: optionalText,
  nodeSelector: strings,
  affinity: struct({
    nodeAffinity: struct({
      requiredDuringSchedulingIgnoredDuringExecution: struct({ nodeSelectorTerms: listOf(selectorShape) }),
    }),
  }),
  initContainers: containers,
  containers,
  volumes: listOf(z.object({ name: text, hostPath: z.object({ path: text, type: text }).optional() })),
});
type MountingSpec = z.infer<typeof specShape>;

const templated = { spec: struct({ template: struct({ spec: specShape }) }) };
const Pods = defineKind("v1", "Pod", { spec: specShape });
const Deployments = defineKind("apps/v1", "Deployment", templated);
const StatefulSets = defineKind("apps/v1", "StatefulSet", templated);
const CronJobs = defineKind("batch/v1", "CronJob", { spec: struct({ jobTemplate: struct(templated) }) });

/** Storage systems create the folders of their claims in these. */
const STORAGE_FOLDER = /^\/var\/(?:openebs|local\/openebs|lib\/longhorn)(?:\/|$)/;
const STORAGE_NAMESPACES = [STORAGE_NAMESPACE, "longhorn-system", "rook-ceph", "openebs", "mayastor"];
/** Creates or deletes a claim's folder for a provisioner, such as helper-pod-create-pvc-UID. */
const HELPER_POD = /(?:^|-)pvc-[\da-f]{8}-[\da-f]{4}-/;

/** A pod, or the template of a workload. */
interface Mounter {
  readonly workload: string;
  readonly spec: MountingSpec;
}

/**
 * The writable `hostPath` folders below /var, except those of DaemonSets and those that belong to a PersistentVolume.
 * @throws CastleError kubernetes/…
 */
export async function listHostFolders(
  api: Api,
  selection: VolumeSelection | undefined,
  signal: AbortSignal,
): Promise<readonly HostFolder[]> {
  const mounts = (await listMounters(api, signal)).flatMap((mounter) =>
    listDataPaths(mounter.spec).map((path) => ({ ...mounter, path })),
  );
  if (mounts.length === 0) return [];
  const [volumes, nodes] = await Promise.all([listAllVolumes(api, signal), list(api, Nodes, { signal })]);
  const claimed = volumes.flatMap(({ object }) => findFolder(object) ?? []);
  const claims = volumes.map(({ claim }) => claim);
  const nameNode = (host: string) =>
    nodes.find(({ metadata }) => metadata.labels[HOSTNAME] === host)?.metadata.name ?? host;
  const found = mounts
    .filter(({ path }) => !claimed.some((folder) => `${path}/`.startsWith(posix.join(folder, "/"))))
    .flatMap(({ workload, spec, path }) => {
      const hosts = spec.nodeName ? [spec.nodeName] : listPinnedHosts(spec).map(nameNode);
      const isExcluded = isFolderExcluded({ workload, path }, selection, claims);
      return (hosts.length > 0 ? hosts : [undefined]).map((node) => ({ workload, node, path, isExcluded }));
    });
  const identify = ({ workload, path }: HostFolder) => `${workload} ${path}`;
  const placed = new Set(found.filter(({ node }) => node !== undefined).map(identify));
  const known = found.filter((folder) => folder.node !== undefined || !placed.has(identify(folder)));
  return [...new Map(known.map((folder) => [`${identify(folder)} ${folder.node}`, folder]))]
    .toSorted(([one], [other]) => one.localeCompare(other))
    .map(([, folder]) => folder);
}

/** The writable folders of DaemonSets and static pods, which hold the state of a node and not that of an application. */
export async function listSystemMounts(api: Api, signal: AbortSignal): Promise<readonly NodeFolder[]> {
  return (await list(api, Pods, { signal }))
    .filter(({ metadata }) => isPerNode(metadata))
    .flatMap(({ spec }) => listDataPaths(spec).map((path) => ({ node: spec.nodeName, path })));
}

async function listMounters(api: Api, signal: AbortSignal): Promise<readonly Mounter[]> {
  const [pods, deployments, statefulSets, cronJobs] = await Promise.all([
    list(api, Pods, { signal }),
    list(api, Deployments, { signal }),
    list(api, StatefulSets, { signal }),
    list(api, CronJobs, { signal }),
  ]);
  const scheduled = cronJobs.map(({ metadata }) => `${metadata.namespace}/${metadata.name}`);
  const templates = [
    ...[...deployments, ...statefulSets].map(({ metadata, spec }) => ({ metadata, ...spec.template })),
    ...cronJobs.map(({ metadata, spec }) => ({ metadata, ...spec.jobTemplate.spec.template })),
  ];
  return [
    ...pods.flatMap(({ metadata, spec }) =>
      isSystemPod(metadata) ? [] : { workload: nameOwner(metadata, scheduled), spec },
    ),
    ...templates.map(({ metadata, spec }) => ({ workload: `${metadata.namespace}/${metadata.name}`, spec })),
  ].filter(({ workload }) => !STORAGE_NAMESPACES.some((namespace) => workload.startsWith(`${namespace}/`)));
}

/** The owner of a static pod is its Node. */
function isPerNode({ ownerReferences }: Metadata): boolean {
  return ownerReferences.some(({ kind }) => kind === "DaemonSet" || kind === "Node");
}

function isSystemPod(metadata: Metadata): boolean {
  const { name, labels, ownerReferences } = metadata;
  const isHelper = ownerReferences.length === 0 && HELPER_POD.test(name);
  return isPerNode(metadata) || TEMPORARY_LABEL in labels || isHelper;
}

/** @param scheduled the CronJobs, whose Jobs have their name and a number */
function nameOwner(metadata: Metadata, scheduled: readonly string[]): string {
  const owner = findOwner({ metadata });
  const name = `${metadata.namespace}/${owner?.name ?? metadata.name}`;
  const cronJob = name.replace(/-\d+$/, "");
  return owner?.kind === "Job" && scheduled.includes(cronJob) ? cronJob : name;
}

function listDataPaths(spec: MountingSpec): readonly string[] {
  return [...spec.initContainers, ...spec.containers]
    .flatMap(({ volumeMounts }) => volumeMounts)
    .flatMap(({ name, readOnly, subPath }) => {
      const source = spec.volumes.find((volume) => volume.name === name)?.hostPath;
      if (source === undefined || readOnly || /Socket|Device/.test(source.type)) return [];
      return posix.resolve("/", source.path, subPath);
    })
    .filter((path) => path.startsWith("/var/") && !path.endsWith(".sock"))
    .filter((path) => !SYSTEM_FOLDER.test(path) && !STORAGE_FOLDER.test(path));
}

/** The values of the hostname label that the pods are limited to. Empty if they can run on other nodes too. */
function listPinnedHosts({ nodeSelector, affinity }: MountingSpec): readonly string[] {
  const selected = nodeSelector[HOSTNAME];
  if (selected !== undefined) return [selected];
  const terms = affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms.map(
    ({ matchExpressions }) =>
      matchExpressions.find(({ key, operator }) => key === HOSTNAME && operator === "In")?.values ?? [],
  );
  return terms.some((hosts) => hosts.length === 0) ? [] : terms.flat();
}

/** A claim often has its workload's name. That name then excludes only the claim. */
function isFolderExcluded(
  { workload, path }: Pick<HostFolder, "workload" | "path">,
  { exclude = [] }: VolumeSelection = {},
  claims: readonly string[],
): boolean {
  return exclude.some((entry) =>
    entry.startsWith("/")
      ? matchesPattern(path, posix.resolve(entry))
      : !claims.includes(entry) && matchesPattern(workload, entry),
  );
}
