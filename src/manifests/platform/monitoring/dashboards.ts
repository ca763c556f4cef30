import type { Castle } from "../../../spec/castle.ts";

/** A dashboard before conversion to Grafana's format. */
export interface Dashboard {
  /** In its address, and the name of its file. */
  readonly name: string;
  readonly title: string;
  readonly panels: readonly Panel[];
}

export interface Panel {
  readonly title: string;
  readonly kind: "number" | "lines";
  /** Grafana's name of the unit. */
  readonly unit: string;
  /** One PromQL query per panel. test/long/monitoring.test.ts runs each against a real Prometheus. */
  readonly query: string;
  /** In Grafana's {{label}} form. */
  readonly legend: string;
  /** Absent: the number is neither good nor bad, and has no color. */
  readonly scale?: Scale;
}

/** How a number is judged. */
export interface Scale {
  /** The color below the first step. */
  readonly base: Color;
  /** Each color applies from its value on, in ascending order. */
  readonly steps: readonly (readonly [from: number, Color])[];
  /** Words that are shown instead of values. */
  readonly texts?: Readonly<Record<number, string>>;
}

type Color = "green" | "orange" | "red";

const AT_LEAST_ONE: Scale = { base: "red", steps: [[1, "green"]] };

function judge(panel: Panel, scale: Scale): Panel {
  return { ...panel, scale };
}

function number(title: string, query: string, unit = "short", legend = ""): Panel {
  return { title, kind: "number", unit, query, legend };
}

function lines(title: string, query: string, unit: string, legend: string): Panel {
  return { title, kind: "lines", unit, query, legend };
}

const castle: Dashboard = {
  name: "castle",
  title: "Castle",
  panels: [
    judge(number("Control plane failures tolerated", "castle:etcd_fault_tolerance:count"), {
      base: "red",
      steps: [
        [0, "orange"],
        [1, "green"],
      ],
    }),
    number("VIP holder", "castle:vip_holder", "short", "{{node}}"),
    number("Targets up", "sum(up)"),
    number("Ready Flux objects", "sum(castle_flux_ready)"),
    judge(number("Alerts", 'sum(ALERTS{alertstate="firing"}) or vector(0)'), {
      base: "green",
      steps: [[1, "red"]],
    }),
    lines(
      "CPU by node",
      '1 - avg by (node) (rate(node_cpu_seconds_total{mode="idle"}[5m]))',
      "percentunit",
      "{{node}}",
    ),
    lines("Free memory by node", "node_memory_MemAvailable_bytes", "bytes", "{{node}}"),
    lines(
      "CPU by pool",
      '1 - avg by (pool) (rate(node_cpu_seconds_total{mode="idle"}[5m]))',
      "percentunit",
      "{{pool}}",
    ),
    lines("Free memory by pool", "sum by (pool) (node_memory_MemAvailable_bytes)", "bytes", "{{pool}}"),
    lines(
      "Memory by namespace",
      'sum by (namespace) (container_memory_working_set_bytes{container!=""})',
      "bytes",
      "{{namespace}}",
    ),
    lines(
      "CPU by namespace",
      'sum by (namespace) (rate(container_cpu_usage_seconds_total{container!=""}[5m]))',
      "short",
      "{{namespace}}",
    ),
    lines("Pods", "kubelet_running_pods", "short", "{{node}}"),
    lines(
      "Network traffic received by node",
      "sum by (node) (rate(node_network_receive_bytes_total[5m]))",
      "Bps",
      "{{node}}",
    ),
    lines("API requests", "sum by (code) (rate(apiserver_request_total[5m]))", "reqps", "{{code}}"),
  ],
};

const etcd: Dashboard = {
  name: "etcd",
  title: "etcd",
  panels: [
    number("Voters", "castle:etcd_voters:count"),
    number("Healthy voters", "castle:etcd_healthy_voters:count"),
    number("Members", "castle_etcd_member", "short", "{{name}} {{address}}, known: {{known}}"),
    number("Leader", "etcd_server_is_leader == 1", "short", "{{node}}"),
    lines("Leader changes", "etcd_server_leader_changes_seen_total", "short", "{{node}}"),
    lines("Database size", "etcd_mvcc_db_total_size_in_bytes", "bytes", "{{node}}"),
    lines(
      "WAL fsync duration (p99)",
      "histogram_quantile(0.99, sum by (node, le) (rate(etcd_disk_wal_fsync_duration_seconds_bucket[5m])))",
      "s",
      "{{node}}",
    ),
    lines(
      "Peer round-trip time (p99)",
      "histogram_quantile(0.99, sum by (node, le) (rate(etcd_network_peer_round_trip_time_seconds_bucket[5m])))",
      "s",
      "{{node}}",
    ),
    lines("Proposals applied", "rate(etcd_server_proposals_applied_total[5m])", "ops", "{{node}}"),
    lines("Proposals pending", "etcd_server_proposals_pending", "short", "{{node}}"),
  ],
};

const ingress: Dashboard = {
  name: "ingress",
  title: "Ingress",
  panels: [
    judge(number("Traefik replicas", 'count(up{job="traefik"} == 1) or vector(0)'), AT_LEAST_ONE),
    number("Requests per second", "sum(castle:ingress_requests:rate5m)", "reqps"),
    lines(
      "Requests by entry point and code",
      "castle:ingress_requests:rate5m",
      "reqps",
      "{{entrypoint}} {{code}}",
    ),
    lines("Open connections", "sum by (entrypoint) (traefik_open_connections)", "short", "{{entrypoint}}"),
    lines(
      "Mean response time",
      "sum by (entrypoint) (rate(traefik_entrypoint_request_duration_seconds_sum[5m])) / sum by (entrypoint) (rate(traefik_entrypoint_request_duration_seconds_count[5m]))",
      "s",
      "{{entrypoint}}",
    ),
    lines(
      "Requests by service",
      "sum by (service) (rate(traefik_service_requests_total[5m]))",
      "reqps",
      "{{service}}",
    ),
    number("MetalLB addresses in use", "sum(metallb_allocator_addresses_in_use_total)"),
  ],
};

const site: Dashboard = {
  name: "site",
  title: "Sites",
  panels: [
    judge(number("Up", "castle_site_up", "short", "{{host}}"), {
      ...AT_LEAST_ONE,
      texts: { 0: "Down", 1: "Up" },
    }),
    judge(
      number(
        "Days until the certificate expires",
        "floor((castle_site_certificate_not_after_seconds - time()) / 86400)",
        "suffix:days",
        "{{host}}",
      ),
      {
        base: "red",
        steps: [
          [7, "orange"],
          [14, "green"],
        ],
      },
    ),
    judge(number("Status", "castle_site_status", "none", "{{host}}"), {
      base: "red",
      steps: [
        [200, "green"],
        [400, "red"],
      ],
    }),
    lines("Availability over five minutes", "castle:site_up:avg5m", "percentunit", "{{host}}"),
    lines("Response time", "castle_site_seconds", "s", "{{host}}"),
    lines(
      "Memory",
      'sum by (namespace) (container_memory_working_set_bytes{container!="",namespace=~"site-.+"})',
      "bytes",
      "{{namespace}}",
    ),
    judge(
      number(
        "Certificates",
        'certmanager_certificate_ready_status{condition="True"}',
        "short",
        "{{exported_namespace}}/{{name}}",
      ),
      { ...AT_LEAST_ONE, texts: { 0: "Not ready", 1: "Ready" } },
    ),
  ],
};

export const dashboards: readonly Dashboard[] = [castle, etcd, ingress, site];

/** Without the panels for a VIP or a MetalLB that the cluster does not have. A heartbeat does not count as an alert. */
export function listDashboards({ network, loadBalancer, monitoring }: Castle): readonly Dashboard[] {
  const hasData = ({ query }: Panel) =>
    (network.vip !== undefined || !query.includes("vip_holder")) &&
    (loadBalancer?.provider === undefined || !query.includes("metallb_"));
  const omitHeartbeat = (panel: Panel) =>
    monitoring?.heartbeat === undefined
      ? panel
      : { ...panel, query: panel.query.replace("ALERTS{", 'ALERTS{severity!="none",') };
  return dashboards.map((board) => ({ ...board, panels: board.panels.filter(hasData).map(omitHeartbeat) }));
}
