import type { KubernetesObject } from "../../../clients/kubernetes/object.ts";
import type { Castle } from "../../../spec/castle.ts";
import { allow } from "../../../manifests/platform/objects.ts";
import { type Agent, UNPRIVILEGED } from "../../volumes/agent-bundle.ts";
import { STORAGE_NAMESPACE } from "../../../manifests/platform/storage/layout.ts";
import { buildAccount } from "../../volumes/storage-class.ts";
import { SECTION_ANNOTATION, MEMORY_ANNOTATION } from "../../../formats/kubernetes-keys.ts";
import { MEMORY_STEP_MIB } from "./memory.ts";
import { LINEAGE_RECORD } from "../../../formats/backup/lineage.ts";
import { SCHEDULE_FILES } from "../../../formats/backup/schedule.ts";
import { SETTINGS_FOLDER } from "./settings.ts";
import { formatSection, METRICS_PORT, SCHEDULE_NAME } from "./status.ts";

/** A Job that hangs blocks the following ones until then. */
const DEADLINE_SECONDS = 24 * 60 * 60;

const RULES = [
  allow("", ["nodes"], ["get"]),
  allow("", ["persistentvolumes", "persistentvolumeclaims", "services"], ["list"]),
];
/** Kubernetes cannot limit `create` to one name. */
const LINEAGE_RULES = [
  allow("", ["configmaps"], ["create"]),
  { ...allow("", ["configmaps"], ["get", "patch"]), resourceNames: [LINEAGE_RECORD.name] },
];

/** For the movers, and to mount claims, run hooks and stop pods in any namespace. */
const VOLUME_RULES = [
  allow("", ["pods"], ["get", "list", "create", "delete"]),
  allow("", ["events", "namespaces", "nodes", "persistentvolumes"], ["get", "list"]),
  allow("", ["persistentvolumeclaims"], ["get", "patch"]),
  allow("apps", ["daemonsets", "replicasets", "statefulsets"], ["list", "patch"]),
  allow(
    "admissionregistration.k8s.io",
    ["validatingadmissionpolicies", "validatingadmissionpolicybindings"],
    ["list", "create", "patch", "delete"],
  ),
  allow("", ["pods/exec"], ["get", "create"]),
  // A backup pauses no pod to which its own location leads.
  allow("networking.k8s.io", ["ingresses"], ["list"]),
  allow("gateway.networking.k8s.io", ["httproutes"], ["list"]),
  allow("traefik.io", ["ingressroutes"], ["list"]),
  // A backup records each database's WAL archive.
  allow("postgresql.cnpg.io", ["clusters", "backups"], ["list"]),
  allow("barmancloud.cnpg.io", ["objectstores"], ["list"]),
];

/** The CronJob and what it needs, except for its Secret. */
export function buildSchedule(
  castle: Castle,
  agent: Agent,
  memoryMib = MEMORY_STEP_MIB,
): readonly KubernetesObject[] {
  const labels = { "app.kubernetes.io/name": SCHEDULE_NAME };
  const container = {
    ...agent.container,
    env: [
      { name: "NODE_NAME", valueFrom: { fieldRef: { fieldPath: "spec.nodeName" } } },
      { name: "JOB_NAME", valueFrom: { fieldRef: { fieldPath: "metadata.labels['job-name']" } } },
      { name: "NODE_EXTRA_CA_CERTS", value: `${SETTINGS_FOLDER}/${SCHEDULE_FILES.authority}` },
    ],
    resources: { requests: { cpu: "10m", memory: `${memoryMib}Mi` } },
    volumeMounts: [...agent.container.volumeMounts, { name: "settings", mountPath: SETTINGS_FOLDER }],
  };
  const pod = {
    restartPolicy: "Never",
    serviceAccountName: SCHEDULE_NAME,
    securityContext: { fsGroup: UNPRIVILEGED.runAsGroup },
    // etcd is backed up even if every worker is down.
    tolerations: [{ key: "node-role.kubernetes.io/control-plane", operator: "Exists" }],
    containers: [container],
    volumes: [
      ...agent.volumes,
      { name: "settings", secret: { secretName: SCHEDULE_NAME, defaultMode: 0o440 } },
    ],
  };
  const annotations = {
    [SECTION_ANNOTATION]: formatSection(castle),
    [MEMORY_ANNOTATION]: `${memoryMib}`,
  };
  const cronJob = {
    apiVersion: "batch/v1",
    kind: "CronJob",
    metadata: { name: SCHEDULE_NAME, namespace: STORAGE_NAMESPACE, annotations },
    spec: {
      schedule: castle.backup.schedule,
      timeZone: "Etc/UTC",
      suspend: false,
      concurrencyPolicy: "Forbid",
      successfulJobsHistoryLimit: 1,
      failedJobsHistoryLimit: 1,
      jobTemplate: {
        metadata: { labels },
        spec: {
          backoffLimit: 1,
          activeDeadlineSeconds: DEADLINE_SECONDS,
          template: { metadata: { labels }, spec: pod },
        },
      },
    },
  };
  const account = buildAccount(SCHEDULE_NAME, {
    cluster: [...RULES, ...LINEAGE_RULES, ...VOLUME_RULES],
    local: [
      allow("", ["pods"], ["list", "delete"]),
      allow("batch", ["jobs"], ["get"]),
      allow("coordination.k8s.io", ["leases"], ["get", "create", "patch", "delete"]),
    ],
  });
  return [...account, agent.configMap, cronJob];
}

/** Serves the outcome of the Jobs to Prometheus. */
export function buildMetrics(agent: Agent): readonly KubernetesObject[] {
  const { name } = agent.container;
  const labels = { "app.kubernetes.io/name": name };
  const annotations = {
    ...agent.annotations,
    "prometheus.io/scrape": "true",
    "prometheus.io/port": String(METRICS_PORT),
  };
  const container = {
    ...agent.container,
    ports: [{ name: "http", containerPort: METRICS_PORT }],
    resources: { requests: { cpu: "5m", memory: "48Mi" } },
  };
  const pod = { serviceAccountName: name, containers: [container], volumes: agent.volumes };
  const deployment = {
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: { name, namespace: STORAGE_NAMESPACE },
    spec: { selector: { matchLabels: labels }, template: { metadata: { labels, annotations }, spec: pod } },
  };
  const local = [allow("batch", ["cronjobs", "jobs"], ["get", "list"]), allow("", ["pods"], ["list"])];
  const account = buildAccount(name, { cluster: [], local }).filter(
    ({ kind }) => !kind.startsWith("Cluster"),
  );
  return [...account, agent.configMap, deployment];
}
