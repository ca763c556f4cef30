import { controlPlanes } from "../../../spec/control-planes.ts";
import type { Castle } from "../../../spec/castle.ts";
import { DATA_DISK_LIMITS } from "../../../spec/monitoring.ts";
import { listStorageNodes } from "../../../spec/workload-nodes.ts";
import { DISK_PATH } from "../../../formats/cluster/data-disk.ts";
import { STORAGE_NAMESPACE } from "../storage/layout.ts";
import { HEARTBEAT } from "./receivers.ts";

interface AlertRule {
  readonly alert: string;
  readonly expr: string;
  readonly for: string;
  readonly labels: { readonly severity: "critical" | "warning" | "none" };
  readonly annotations: { readonly summary: string; readonly description: string };
}

/** rules.yml: what is recorded for dashboards and alerts, then the alerts. */
export function rules(castle: Castle): object {
  return {
    groups: [
      { name: "castle", rules: recordingRules(castle) },
      { name: "castle-alerts", rules: alerts(castle) },
    ],
  };
}

const inNamespace = (rule: AlertRule) => ({
  ...rule,
  labels: { ...rule.labels, namespace: STORAGE_NAMESPACE },
});

export interface RuleFile {
  readonly groups: readonly { readonly name: string; readonly rules: readonly AlertRule[] }[];
}

/** The rules for a Prometheus that castle does not manage. Its Alertmanager usually groups and routes by namespace. */
export function buildBackupRules(castle: Castle): RuleFile {
  return { groups: [{ name: "castle-backup", rules: buildBackupAlerts(castle).map(inNamespace) }] };
}

const HEARTBEAT_RULE: AlertRule = {
  alert: HEARTBEAT.alert,
  expr: "vector(1)",
  for: "0s",
  labels: { severity: "none" },
  annotations: {
    summary: "Prometheus and Alertmanager work",
    description: "This alert always fires. An outside monitor notifies you when it stops.",
  },
};

/** Share of a certificate's life that is left when the alert fires; it is renewed when a third is left. */
const CERTIFICATE_SHARE = 0.2;
const CERTIFICATE = "castle_site_certificate";

function recordingRules(castle: Castle) {
  const planes = controlPlanes(castle).length;
  return [
    {
      // The member list distinguishes learners from voters, but needs quorum. Without quorum it cannot change, so use
      // the last value. Fall back to the peer count, which includes learners.
      record: "castle:etcd_voters:count",
      expr: `count(castle_etcd_member{learner="false"}) or last_over_time(castle:etcd_voters:count[1h]) or max(count by (Local) (etcd_network_known_peers{job="etcd"})) or vector(${planes})`,
    },
    {
      record: "castle:etcd_healthy_voters:count",
      expr: 'count(etcd_server_has_leader{job="etcd"} == 1 unless on (instance) etcd_server_is_learner{job="etcd"} == 1) or vector(0)',
    },
    {
      record: "castle:etcd_fault_tolerance:count",
      expr: "castle:etcd_healthy_voters:count - (floor(castle:etcd_voters:count / 2) + 1)",
    },
    ...(castle.network.vip === undefined
      ? []
      : [
          {
            record: "castle:vip_holder",
            expr: `node_network_address_info{job="node",address="${castle.network.vip}"}`,
          },
        ]),
    { record: "castle:site_up:avg5m", expr: "avg_over_time(castle_site_up[5m])" },
    {
      record: "castle:ingress_requests:rate5m",
      expr: 'sum by (entrypoint, code) (rate(traefik_entrypoint_requests_total{job="traefik"}[5m]))',
    },
  ];
}

function alerts(castle: Castle): readonly AlertRule[] {
  const planes = controlPlanes(castle).length;
  return [
    critical("EtcdQuorumLost", "castle:etcd_fault_tolerance:count < 0", "30s", {
      summary: "etcd has no quorum: nothing in Kubernetes can be changed",
      description: "Bring the control planes back up. castle status shows which ones do not respond.",
    }),
    // A single control plane never tolerates a failure. The user chose that, so there is no alert.
    ...(planes < 3
      ? []
      : [
          critical("EtcdQuorumAtRisk", "castle:etcd_fault_tolerance:count == 0", "1m", {
            summary: "etcd loses quorum if one more member fails",
            description:
              "etcd tolerates {{ $value }} more failures. castle status shows which member does not respond.",
          }),
        ]),
    critical("EtcdGhostMember", 'castle_etcd_member{known="false"}', "30s", {
      summary: "etcd has a member that is not a control plane in castle.yaml",
      description:
        "Member {{ $labels.id }} ({{ $labels.name }}, {{ $labels.address }}) counts toward quorum but never responds. Remove it by its ID if that keeps quorum.",
    }),
    warning("EtcdMemberMissing", "castle_control_plane_member == 0", "5m", {
      summary: "{{ $labels.name }} is not a member of etcd",
      description:
        "It is running without a vote, or is waiting to join. Run castle status, then check its etcd log.",
    }),
    ...(castle.network.vip === undefined ? [] : buildVipAlerts(castle.network.vip)),
    warning(
      "CertificateExpiring",
      `(${CERTIFICATE}_not_after_seconds - time()) / (${CERTIFICATE}_not_after_seconds - ${CERTIFICATE}_not_before_seconds) < ${CERTIFICATE_SHARE}`,
      "1m",
      {
        summary:
          "{{ $labels.host }} serves a certificate with {{ $value | humanizePercentage }} of its lifetime left",
        description:
          "Renewal starts when a third of the lifetime is left. castle certs shows what is blocking it.",
      },
    ),
    warning("FluxStalled", "castle_flux_ready == 0", "3m", {
      summary: "{{ $labels.kind }} {{ $labels.name }} is not Ready: the cluster is out of sync with Git",
      description:
        "castle kubectl -- -n {{ $labels.namespace }} describe {{ $labels.kind }} {{ $labels.name }}",
    }),
    warning(
      "FluxStopped",
      ["source-controller", "kustomize-controller", "helm-controller"].map(targetDownExpression).join(" or "),
      "3m",
      {
        summary: "{{ $labels.job }} is not running: the cluster is out of sync with Git",
        description: "castle kubectl -- -n flux-system get pods",
      },
    ),
    critical("SiteDown", "castle_site_up == 0", "30s", {
      summary: "{{ $labels.host }} does not respond as expected",
      description: "castle kubectl -- -n site-{{ $labels.site }} get pods, then check Traefik's log.",
    }),
    ...buildDiskAlerts(castle),
    ...buildBackupAlerts(castle),
    ...(castle.monitoring?.heartbeat === undefined ? [] : [HEARTBEAT_RULE]),
    warning("TargetDown", "up == 0", "5m", {
      summary: "{{ $labels.job }} on {{ $labels.instance }} cannot be scraped",
      description: "Alerts cannot fire without its metrics. Run castle status.",
    }),
    ...(castle.monitoring?.exporter === false
      ? []
      : [
          warning(
            "MonitoringBlind",
            'castle_source_up == 0 or absent(castle_source_up{source="etcd"})',
            "5m",
            {
              summary: "castle's exporter gets no data from {{ $labels.source }}",
              description: "castle kubectl -- -n monitoring logs deployment/exporter",
            },
          ),
        ]),
  ];
}

function targetDownExpression(job: string): string {
  return `absent(up{job="${job}"} == 1)`;
}

type Rest = AlertRule["annotations"];

function critical(alert: string, expr: string, wait: string, annotations: Rest): AlertRule {
  return { alert, expr, for: wait, labels: { severity: "critical" }, annotations };
}

function warning(alert: string, expr: string, wait: string, annotations: Rest): AlertRule {
  return { alert, expr, for: wait, labels: { severity: "warning" }, annotations };
}

function buildDiskAlerts(castle: Castle): readonly AlertRule[] {
  if (listStorageNodes(castle).length === 0) return [];
  const disk = `{job="node",mountpoint="${DISK_PATH}"}`;
  const used = `1 - node_filesystem_avail_bytes${disk} / node_filesystem_size_bytes${disk}`;
  const annotations = {
    summary: "The data disk of {{ $labels.node }} is {{ $value | humanizePercentage }} full",
    description: "castle volumes shows what uses it. To grow it, increase storage.size and run castle up.",
  };
  return [
    warning("DataDiskFilling", `${used} >= ${DATA_DISK_LIMITS.warning}`, "5m", annotations),
    critical("DataDiskFull", `${used} >= ${DATA_DISK_LIMITS.critical}`, "1m", annotations),
  ];
}

// As labels of the alert, each new reason would resolve the previous one.
const withLabels = (metric: string, text: string, otherwise = "") =>
  `{{ with query "${metric}" }}{{ with first . }}${text}{{ end }}{{ else }}${otherwise}{{ end }}`;

function buildBackupAlerts({ backup }: Castle): readonly AlertRule[] {
  if (backup.schedule === undefined) return [];
  const since =
    "max(castle_backup_last_success_timestamp_seconds != 0 or castle_backup_installed_timestamp_seconds)";
  const description = "To find the cause, run: castle health";
  const [failure, unprotected] = ["castle_backup_failure_info", "castle_backup_unprotected_info"];
  // The metrics are absent while the API is down, and one of them also after the backup's pod is deleted.
  const isSet = (metric: string) =>
    `last_over_time(max(${metric})[${Math.ceil(backup.maxAgeHours)}h:1m]) == 1`;
  return [
    warning("BackupFailed", isSet("castle_backup_failed"), "1m", {
      summary: `The last scheduled backup failed${withLabels(failure, ": {{ .Labels.reason }}")}`,
      description: withLabels(
        failure,
        `To read its log, run: castle kubectl -- -n ${STORAGE_NAMESPACE} logs job/{{ .Labels.job_name }}`,
        description,
      ),
    }),
    warning("BackupLacksClaims", isSet("castle_backup_unprotected"), "1m", {
      summary: `The last scheduled backup lacks data${withLabels(unprotected, ": {{ .Labels.reason }}")}`,
      description: `Add each claim to backup.volumes.include or exclude, and run castle up. ${description}`,
    }),
    warning("BackupFoundDataLoss", isSet("castle_backup_data_lost"), "1m", {
      summary: `The last scheduled backup found a loss of data${withLabels("castle_backup_data_lost_info", ": {{ .Labels.reason }}")}`,
      description: "The last full snapshot is kept. For the command that restores it, run: castle health",
    }),
    warning(
      "BackupLate",
      `time() - ${since} >= ${backup.maxAgeHours} * 3600 or absent(castle_backup_failed)`,
      "10m",
      {
        summary: `No scheduled backup is known to have succeeded in the last ${backup.maxAgeHours} hours`,
        description,
      },
    ),
  ];
}

function buildVipAlerts(vip: string) {
  return [
    critical(
      "VipWithoutHolder",
      'count(up{job="node",role="controlplane"} == 1) unless on () castle:vip_holder',
      "30s",
      {
        summary: `No control plane holds the VIP ${vip}`,
        description:
          "The API is reachable only at each control plane's own address. After a crash, Talos moves the VIP within a minute.",
      },
    ),
    critical("VipHeldTwice", "count(castle:vip_holder) > 1", "1m", {
      summary: `{{ $value }} control planes hold the VIP ${vip}`,
      description: "Connections to the API reach one or the other at random. castle status lists them.",
    }),
  ];
}
