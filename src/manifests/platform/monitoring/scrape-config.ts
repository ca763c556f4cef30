import type { Castle } from "../../../spec/castle.ts";
import { METALLB_NAMESPACE } from "../metallb-workloads.ts";
import { namespace, port } from "./names.ts";
import { API_PORT, controlPlanes } from "../../../spec/control-planes.ts";

/** The interval for both scrapes and rule evaluations. */
export const SCRAPE_INTERVAL_SECONDS = 15;

const ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount";
const token = { authorization: { credentials_file: `${ACCOUNT}/token` } };

/** Metrics that no rule and no dashboard uses are dropped immediately: an API server alone has 23 000. */
const KEPT_METRICS = {
  apiServer: [
    "apiserver_(current_inflight_requests|request_total|storage_(objects|size_bytes))",
    "(apiserver|etcd)_request_duration_seconds_(count|sum)",
    "process_(cpu_seconds_total|resident_memory_bytes|start_time_seconds)",
  ],
  etcd: ["etcd_(disk|mvcc_db|network|server)_.*", "process_(cpu_seconds_total|resident_memory_bytes)"],
  component: [
    "leader_election_master_status|workqueue_depth",
    "scheduler_(pending_pods|schedule_attempts_total)",
    "process_(cpu_seconds_total|resident_memory_bytes)",
  ],
  kubelet: [
    "kubelet_(running_containers|running_pods|volume_stats_.*)",
    "process_(cpu_seconds_total|resident_memory_bytes)",
  ],
  containers: [
    "container_(cpu_usage_seconds_total|fs_usage_bytes|memory_working_set_bytes|oom_events_total)",
    "container_network_(receive|transmit)_bytes_total|machine_(cpu_cores|memory_bytes)",
  ],
} as const;

/** prometheus.yml: what is measured and where alerts go. */
export function scrapeConfig(castle: Castle): object {
  return {
    global: {
      scrape_interval: `${SCRAPE_INTERVAL_SECONDS}s`,
      evaluation_interval: `${SCRAPE_INTERVAL_SECONDS}s`,
      external_labels: { castle: castle.name },
    },
    alerting: {
      alertmanagers: [alertmanagerPod],
    },
    rule_files: ["/etc/prometheus/rules.yml"],
    scrape_configs: [
      secureJob(
        "apiserver",
        controlPlaneTargets(castle, API_PORT),
        { ca_file: `${ACCOUNT}/ca.crt` },
        KEPT_METRICS.apiServer,
      ),
      job("etcd", controlPlaneTargets(castle, 2381), KEPT_METRICS.etcd),
      secureJob("controller-manager", controlPlaneTargets(castle, 10257), unnamed, KEPT_METRICS.component),
      secureJob("scheduler", controlPlaneTargets(castle, 10259), unnamed, KEPT_METRICS.component),
      secureJob("kubelet", nodeTargets(castle, 10250), unnamed, KEPT_METRICS.kubelet),
      {
        ...secureJob("containers", nodeTargets(castle, 10250), unnamed, KEPT_METRICS.containers),
        metrics_path: "/metrics/cadvisor",
      },
      job("node", nodeTargets(castle, port.node)),
      podsJob("pods", "drop"),
      // A separate job, so that no other pod can ask for the token with an annotation.
      { ...podsJob("metallb", "keep"), scheme: "https", tls_config: unnamed, ...token },
    ],
  };
}

/** These certificates are self-signed, and the token grants access only to metrics. */
const unnamed = { insecure_skip_verify: true };

function job(name: string, targets: readonly TargetGroup[], kept: readonly string[] = []) {
  return {
    job_name: name,
    static_configs: targets,
    ...(kept.length === 0
      ? {}
      : {
          metric_relabel_configs: [{ action: "keep", regex: kept.join("|"), source_labels: ["__name__"] }],
        }),
  };
}

function secureJob(name: string, targets: readonly TargetGroup[], tls: object, kept: readonly string[]) {
  return { ...job(name, targets, kept), scheme: "https", tls_config: tls, ...token };
}

/** By address rather than by name, because the cluster's DNS may be down. */
const alertmanagerPod = {
  kubernetes_sd_configs: [{ role: "pod", namespaces: { names: [namespace] } }],
  relabel_configs: [
    {
      action: "keep",
      regex: `alertmanager;${port.alertmanager}`,
      source_labels: [
        "__meta_kubernetes_pod_label_app_kubernetes_io_name",
        "__meta_kubernetes_pod_container_port_number",
      ],
    },
  ],
};

/**
 * Pods whose annotations name a port: Traefik, Flux, MetalLB, cert-manager, and the monitoring's own.
 * @param metallb whether the job has only the pods of MetalLB that serve HTTPS, or all others
 */
function podsJob(name: string, metallb: "drop" | "keep") {
  return {
    job_name: name,
    kubernetes_sd_configs: [{ role: "pod" }],
    relabel_configs: [
      {
        action: metallb,
        regex: `${METALLB_NAMESPACE};https`,
        source_labels: [
          "__meta_kubernetes_namespace",
          "__meta_kubernetes_pod_annotation_prometheus_io_scheme",
        ],
      },
      {
        action: "keep",
        regex: "true",
        source_labels: ["__meta_kubernetes_pod_annotation_prometheus_io_scrape"],
      },
      { action: "drop", regex: "Failed|Succeeded", source_labels: ["__meta_kubernetes_pod_phase"] },
      {
        // A pod has one target per port; keep only the annotated one.
        action: "keepequal",
        source_labels: ["__meta_kubernetes_pod_container_port_number"],
        target_label: "__meta_kubernetes_pod_annotation_prometheus_io_port",
      },
      { source_labels: ["__meta_kubernetes_pod_label_app_kubernetes_io_name"], target_label: "job" },
      {
        // Flux controllers from upstream's manifests have their name only in this label.
        regex: "((?:helm|notification|image-reflector|image-automation)-controller)",
        source_labels: ["__meta_kubernetes_pod_label_app"],
        target_label: "job",
      },
      { source_labels: ["__meta_kubernetes_namespace"], target_label: "namespace" },
      { source_labels: ["__meta_kubernetes_pod_name"], target_label: "pod" },
      { source_labels: ["__meta_kubernetes_pod_node_name"], target_label: "node" },
    ],
    metric_relabel_configs: [
      {
        action: "drop",
        regex: "(controller_runtime|rest_client|workqueue|certwatcher|go)_.*",
        source_labels: ["__name__"],
      },
    ],
  };
}

interface TargetGroup {
  /** HOST:PORT */
  readonly targets: readonly string[];
  readonly labels: { readonly node: string; readonly role: string; readonly pool: string };
}

/** Nodes come from the spec: one that never registered is down, and not merely unknown. */
function nodeTargets({ nodes }: Pick<Castle, "nodes">, port: number): readonly TargetGroup[] {
  return nodes.map(({ name, address, role, pool }) => ({
    targets: [`${address}:${port}`],
    labels: { node: name, role, pool },
  }));
}

function controlPlaneTargets(castle: Castle, port: number): readonly TargetGroup[] {
  return nodeTargets({ nodes: controlPlanes(castle) }, port);
}
