import { stringify } from "yaml";
import type { Castle } from "../../../spec/castle.ts";
import { OPTIONAL_WORKLOAD } from "../labels.ts";
import type { Manifest } from "../manifest.ts";
import { type Dashboard, listDashboards, type Panel, type Scale } from "./dashboards.ts";
import { metadataOf, port } from "./names.ts";
import { workload } from "./workload.ts";

const NAME = OPTIONAL_WORKLOAD;
const DASHBOARDS = "grafana-dashboards";
const DASHBOARD_FOLDER = "/etc/grafana/dashboards";
const DATASOURCE = { type: "prometheus", uid: "prometheus" };
/** The user of the official image. */
const USER = 472;

/** Allows anonymous read access, but is reachable only inside the cluster. It stores no data. */
export function grafana(castle: Castle, image: string): Manifest[] {
  const datasources = {
    apiVersion: 1,
    datasources: [
      {
        name: "Prometheus",
        ...DATASOURCE,
        access: "proxy",
        isDefault: true,
        url: `http://prometheus:${port.prometheus}`,
      },
    ],
  };
  const providers = {
    apiVersion: 1,
    providers: [{ name: "castle", type: "file", options: { path: DASHBOARD_FOLDER } }],
  };
  const provisioning = {
    "dashboards.yaml": stringify(providers),
    "datasources.yaml": stringify(datasources),
  };
  return [
    { apiVersion: "v1", kind: "ConfigMap", metadata: metadataOf(NAME), data: provisioning },
    {
      apiVersion: "v1",
      kind: "ConfigMap",
      metadata: metadataOf(DASHBOARDS),
      data: Object.fromEntries(
        listDashboards(castle).map((board) => [
          `${board.name}.json`,
          `${JSON.stringify(dashboardDocument(board), undefined, 2)}\n`,
        ]),
      ),
    },
    ...workload({
      name: NAME,
      image,
      env: {
        GF_ANALYTICS_CHECK_FOR_UPDATES: "false",
        GF_ANALYTICS_REPORTING_ENABLED: "false",
        GF_AUTH_ANONYMOUS_ENABLED: "true",
        GF_AUTH_BASIC_ENABLED: "false",
        GF_AUTH_DISABLE_LOGIN_FORM: "true",
        GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: `${DASHBOARD_FOLDER}/castle.json`,
        // Each new pod would download the newest version of several plugins that no dashboard uses.
        GF_PLUGINS_PREINSTALL_DISABLED: "true",
        GF_SECURITY_DISABLE_INITIAL_ADMIN_CREATION: "true",
        GF_SERVER_HTTP_PORT: String(port.grafana),
      },
      port: port.grafana,
      ready: "/api/health",
      memory: { request: "192Mi", limit: "512Mi" },
      // No alert or dashboard reads its metrics, so TargetDown must not fire for it.
      isScraped: false,
      user: USER,
      restartsOn: JSON.stringify(provisioning),
      volumes: {
        "/etc/grafana/provisioning/dashboards": {
          configMap: { name: NAME, items: [{ key: "dashboards.yaml", path: "castle.yaml" }] },
        },
        "/etc/grafana/provisioning/datasources": {
          configMap: { name: NAME, items: [{ key: "datasources.yaml", path: "castle.yaml" }] },
        },
        [DASHBOARD_FOLDER]: { configMap: { name: DASHBOARDS } },
        "/var/lib/grafana": { emptyDir: {} },
        "/tmp": { emptyDir: {} },
      },
    }),
  ];
}

const COLUMNS = 24;
const SIZE = { number: { w: 6, h: 5 }, lines: { w: 12, h: 8 } } as const;

/** A dashboard as Grafana reads it. */
function dashboardDocument({ name, title, panels }: Dashboard): object {
  let [x, y, height] = [0, 0, 0];
  const placed = panels.map((panel, index) => {
    const { w, h } = SIZE[panel.kind];
    if (x + w > COLUMNS || (height !== 0 && h !== height)) [x, y] = [0, y + height];
    const shown = { ...panelDocument(panel), id: index + 1, gridPos: { x, y, w, h } };
    [x, height] = [x + w, h];
    return shown;
  });
  return {
    uid: `castle-${name}`,
    title,
    schemaVersion: 39,
    editable: false,
    refresh: "30s",
    tags: ["castle"],
    time: { from: "now-1h", to: "now" },
    panels: placed,
  };
}

function panelDocument({ title, kind, unit, query, legend, scale }: Panel): object {
  return {
    title,
    type: kind === "number" ? "stat" : "timeseries",
    datasource: DATASOURCE,
    fieldConfig: { defaults: { unit, ...(scale && renderScale(scale)) }, overrides: [] },
    options:
      kind === "number"
        ? {
            textMode: legend === "" ? "value" : "value_and_name",
            colorMode: scale === undefined ? "none" : "value",
          }
        : {},
    targets: [
      { datasource: DATASOURCE, expr: query, refId: "A", instant: kind === "number", legendFormat: legend },
    ],
  };
}

/** Without thresholds, Grafana colors a number green below 80 and red from there on. */
function renderScale({ base, steps, texts }: Scale): object {
  const options = Object.fromEntries(Object.entries(texts ?? {}).map(([value, text]) => [value, { text }]));
  return {
    thresholds: {
      mode: "absolute",
      steps: [{ value: null, color: base }, ...steps.map(([value, color]) => ({ value, color }))],
    },
    mappings: texts === undefined ? [] : [{ type: "value", options }],
  };
}
