import type { KubernetesObject } from "../../clients/kubernetes/object.ts";
import { renderBinding } from "../../manifests/platform/objects.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { sha256 } from "../../support/sha256.ts";
import { type Agent, UNPRIVILEGED } from "./agent-bundle.ts";
import { PROVISIONER_IMAGE, RESTIC_IMAGE } from "../../manifests/platform/storage/images.ts";
import { adoptedMarker, DISK_PATH, NODE_STATE_PATH } from "../../formats/cluster/data-disk.ts";
import {
  areaPath,
  MOVER,
  STORAGE_CLASS,
  STORAGE_NAMESPACE,
} from "../../manifests/platform/storage/layout.ts";
import { CONFIG_ANNOTATION, PROVISIONER_NAME } from "../../formats/kubernetes-keys.ts";
import { HOSTNAME } from "./persistent-volumes.ts";
import { buildPolicies } from "./policies.ts";

type Manifest = KubernetesObject & Readonly<Record<string, unknown>>;
type StorageNodes = readonly Pick<CastleNode, "name" | "taints">[];

export const PROVISIONER = "provisioner";
export const DEFAULT_CLASS = "storageclass.kubernetes.io/is-default-class";

/** Privileged, because its pods mount folders of the nodes. */
export const NAMESPACE_OBJECT = {
  apiVersion: "v1",
  kind: "Namespace",
  metadata: {
    name: STORAGE_NAMESPACE,
    labels: Object.fromEntries(
      ["enforce", "audit", "warn"].map((mode) => [`pod-security.kubernetes.io/${mode}`, "privileged"]),
    ),
  },
};

/** Everything that the storage class consists of, except for its namespace, which scheduled backups use too. */
export function buildStorageObjects(
  nodes: StorageNodes,
  binder: Agent,
  etcd = "UID",
): readonly KubernetesObject[] {
  return [
    ...buildPolicies(),
    ...buildAccount(PROVISIONER, PROVISIONER_RULES),
    binder.configMap,
    PROVISIONER_CONFIG,
    buildMover(nodes),
    buildProvisioner(nodes, binder, etcd),
    buildClass(nodes),
  ];
}

function buildClass(nodes: StorageNodes): Manifest {
  const metadata = {
    name: STORAGE_CLASS,
    annotations: { [DEFAULT_CLASS]: "true", defaultVolumeType: "local" },
  };
  return {
    apiVersion: "storage.k8s.io/v1",
    kind: "StorageClass",
    metadata,
    provisioner: PROVISIONER_NAME,
    parameters: { pathPattern: "{{ .PVC.Namespace }}/{{ .PVC.Name }}/" },
    allowVolumeExpansion: true,
    reclaimPolicy: "Retain",
    volumeBindingMode: "WaitForFirstConsumer",
    allowedTopologies: [
      { matchLabelExpressions: [{ key: HOSTNAME, values: nodes.map(({ name }) => name) }] },
    ],
  };
}

const STATE_VOLUME = { name: "state", hostPath: { path: NODE_STATE_PATH, type: "DirectoryOrCreate" } };
const STATE_MOUNT = { name: "state", mountPath: NODE_STATE_PATH };

/** Without the data disk, its mount point is a folder of the system disk. The next container mounts the path again. */
const MOVER_SCRIPT = `if ! grep -qF " / ${DISK_PATH} " /proc/self/mountinfo; then
  echo "the data disk is not mounted at ${DISK_PATH}"
  exit 1
fi
trap 'exit 0' TERM
while :; do sleep 3600 & wait $!; done`;

/**
 * It requests no resources. Any request would put it among the Burstable pods, which together outweigh those without
 * requests by far, such as 17 to 1: restic would take the processor from such applications until their probes fail.
 */
function buildMover(nodes: StorageNodes): Manifest {
  const labels = { "app.kubernetes.io/name": MOVER };
  const container = {
    name: MOVER,
    image: RESTIC_IMAGE,
    command: ["sh", "-c", MOVER_SCRIPT],
    terminationMessagePolicy: "FallbackToLogsOnError",
    volumeMounts: [{ name: "disk", mountPath: DISK_PATH }, { name: "tmp", mountPath: "/tmp" }, STATE_MOUNT],
  };
  const spec = {
    affinity: buildAffinity(nodes),
    tolerations: [{ operator: "Exists" }],
    priorityClassName: "system-cluster-critical",
    automountServiceAccountToken: false,
    containers: [container],
    volumes: [
      { name: "disk", hostPath: { path: DISK_PATH, type: "Directory" } },
      { name: "tmp", emptyDir: {} },
      STATE_VOLUME,
    ],
  };
  return {
    apiVersion: "apps/v1",
    kind: "DaemonSet",
    metadata: { name: MOVER, namespace: STORAGE_NAMESPACE },
    spec: {
      selector: { matchLabels: labels },
      updateStrategy: { rollingUpdate: { maxUnavailable: "100%" } },
      template: { metadata: { labels }, spec },
    },
  };
}

/** The helper pod mounts the namespace's folder. On the data disk, mountinfo shows that as /volumes/NAMESPACE. */
const SETUP_SCRIPT = `set -eu
parent=\${VOL_DIR%/*}
if ! grep -qF " \${parent#${DISK_PATH}} $parent " /proc/self/mountinfo; then
  echo "the data disk is not mounted at ${DISK_PATH}"
  exit 1
fi
[ -d "$VOL_DIR" ] || mkdir -m 0777 "$VOL_DIR"
sync "$VOL_DIR" "$parent"`;

const PROVISIONER_CONFIG = {
  apiVersion: "v1",
  kind: "ConfigMap",
  metadata: { name: PROVISIONER, namespace: STORAGE_NAMESPACE },
  data: {
    "config.json": JSON.stringify({
      nodePathMap: [{ node: "DEFAULT_PATH_FOR_NON_LISTED_NODES", paths: [areaPath("volumes")] }],
    }),
    "helperPod.yaml": JSON.stringify({
      metadata: { name: "helper" },
      spec: {
        priorityClassName: "system-node-critical",
        automountServiceAccountToken: false,
        tolerations: [{ operator: "Exists" }],
        // The provisioner reads the logs of a container of this name.
        containers: [{ name: "helper-pod", image: RESTIC_IMAGE }],
      },
    }),
    setup: SETUP_SCRIPT,
    teardown: 'echo "only castle volumes delete deletes data"; exit 1',
  },
};

const READ = ["get", "list", "watch"];
const PROVISIONER_RULES = {
  cluster: [
    { apiGroups: [""], resources: ["nodes"], verbs: READ },
    { apiGroups: [""], resources: ["persistentvolumeclaims"], verbs: [...READ, "patch", "update"] },
    { apiGroups: [""], resources: ["persistentvolumeclaims/status"], verbs: ["patch"] },
    { apiGroups: [""], resources: ["persistentvolumes"], verbs: [...READ, "create", "patch", "update"] },
    { apiGroups: [""], resources: ["events"], verbs: ["create", "patch"] },
    { apiGroups: ["storage.k8s.io"], resources: ["storageclasses"], verbs: READ },
  ],
  local: [
    { apiGroups: [""], resources: ["pods"], verbs: ["get", "create", "delete"] },
    { apiGroups: [""], resources: ["configmaps", "pods/log"], verbs: ["get"] },
  ],
};

/** New claims wait while the provisioner's node is down; the Kubernetes default is five minutes. */
const FAILOVER_SECONDS = 20;

function buildProvisioner(nodes: StorageNodes, binder: Agent, etcd: string): Manifest {
  const labels = { "app.kubernetes.io/name": PROVISIONER };
  const annotations = {
    ...binder.annotations,
    [CONFIG_ANNOTATION]: sha256(JSON.stringify(PROVISIONER_CONFIG)),
  };
  const gate = {
    name: "wait-for-castle-up",
    image: RESTIC_IMAGE,
    command: ["sh", "-c", `trap 'exit 1' TERM; until [ -e ${adoptedMarker(etcd)} ]; do sleep 1; done`],
    securityContext: UNPRIVILEGED,
    volumeMounts: [{ ...STATE_MOUNT, readOnly: true }],
  };
  const provisioner = {
    name: PROVISIONER,
    image: PROVISIONER_IMAGE,
    command: [
      "local-path-provisioner",
      "start",
      `--provisioner-name=${PROVISIONER_NAME}`,
      `--namespace=${STORAGE_NAMESPACE}`,
      `--configmap-name=${PROVISIONER}`,
      `--service-account-name=${PROVISIONER}`,
      "--provisioning-retry-count=0",
    ],
    securityContext: UNPRIVILEGED,
    resources: { requests: { cpu: "5m", memory: "16Mi" } },
  };
  const taints = new Set(nodes.flatMap((node) => node.taints.map(({ key }) => key)));
  const spec = {
    affinity: buildAffinity(nodes),
    tolerations: [
      ...[...taints].map((key) => ({ key, operator: "Exists" })),
      ...["not-ready", "unreachable"].map((state) => ({
        key: `node.kubernetes.io/${state}`,
        operator: "Exists",
        effect: "NoExecute",
        tolerationSeconds: FAILOVER_SECONDS,
      })),
    ],
    priorityClassName: "system-cluster-critical",
    serviceAccountName: PROVISIONER,
    terminationGracePeriodSeconds: 2,
    initContainers: [gate],
    containers: [
      provisioner,
      { ...binder.container, resources: { requests: { cpu: "5m", memory: "48Mi" } } },
    ],
    volumes: [STATE_VOLUME, ...binder.volumes],
  };
  return {
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: { name: PROVISIONER, namespace: STORAGE_NAMESPACE },
    spec: {
      replicas: 1,
      selector: { matchLabels: labels },
      template: { metadata: { labels, annotations }, spec },
    },
  };
}

function buildAffinity(nodes: StorageNodes) {
  const matchExpressions = [{ key: HOSTNAME, operator: "In", values: nodes.map(({ name }) => name) }];
  return {
    nodeAffinity: {
      requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: [{ matchExpressions }] },
    },
  };
}

/** A ServiceAccount with RBAC rules for the whole cluster, and for castle-storage alone. */
export function buildAccount(
  name: string,
  { cluster, local }: Readonly<Record<"cluster" | "local", readonly object[]>>,
): readonly Manifest[] {
  const account = { name, namespace: STORAGE_NAMESPACE };
  const grant = (kind: string, metadata: { readonly name: string }, rules: readonly object[]) => [
    { apiVersion: "rbac.authorization.k8s.io/v1", kind, metadata, rules },
    renderBinding(metadata, { kind, name: metadata.name }, account),
  ];
  return [
    { apiVersion: "v1", kind: "ServiceAccount", metadata: account },
    ...grant("ClusterRole", { name: `${STORAGE_NAMESPACE}-${name}` }, cluster),
    ...grant("Role", account, local),
  ];
}
