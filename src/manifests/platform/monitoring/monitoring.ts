import type { Castle } from "../../../spec/castle.ts";
import { getLab } from "../../../spec/lab.ts";
import { isMonitored } from "../../../spec/monitoring.ts";
import {
  type ComponentFiles,
  type Descriptor,
  type Image,
  OWN_REGISTRY,
  type Program,
  type RenderInput,
} from "../component.ts";
import { labels, OPTIONAL_WORKLOAD } from "../labels.ts";
import type { Manifest } from "../manifest.ts";
import { renderNamespace } from "../objects.ts";
import { ALERTMANAGER_FILE, alertmanager } from "./alertmanager.ts";
import { exporter } from "./exporter.ts";
import { grafana } from "./grafana.ts";
import { COMPONENT, namespace } from "./names.ts";
import { nodeExporter } from "./node-exporter.ts";
import { prometheus } from "./prometheus.ts";
import { talosAccess } from "./talos-access.ts";

const PROMETHEUS = "v3.13.7";
const ALERTMANAGER = "v0.35.1";
const NODE_EXPORTER = "v1.13.1";
/** Supported until 24 May 2027. docs/concepts/decisions/monitoring.md says what to check for Grafana 13. */
export const GRAFANA = "12.4.11";
/** With another tag, `castle up` on a machine without Go would remove a running exporter. */
const EXPORTER = "v1";
const NOBODY = "65534:65534";

const IMAGES = {
  prometheus: describeServer("--storage.tsdb.path", {
    ...describeProgram("prometheus/cmd/prometheus", PROMETHEUS),
    purpose: "Collects metrics and evaluates alerts",
    seconds: 240,
  }),
  alertmanager: describeServer("--storage.path", {
    ...describeProgram("alertmanager/cmd/alertmanager", ALERTMANAGER),
    purpose: "Sends alerts to a webhook",
    seconds: 100,
  }),
  nodeExporter: {
    repository: "quay.io/prometheus/node-exporter",
    tag: NODE_EXPORTER,
    lab: {
      program: {
        ...describeProgram("node_exporter", NODE_EXPORTER),
        purpose: "Exports node metrics",
        seconds: 15,
      },
      path: "/bin/node_exporter",
      entrypoint: ["/bin/node_exporter"],
      user: NOBODY,
    },
  },
  grafana: { repository: "docker.io/grafana/grafana", tag: GRAFANA, lab: undefined },
  exporter: {
    repository: `${OWN_REGISTRY}exporter`,
    tag: EXPORTER,
    lab: {
      program: {
        name: "exporter",
        version: EXPORTER,
        purpose: "Exports metrics for etcd members, Flux and sites",
        seconds: 20,
        group: "exporter",
        package: ".",
        ldflags: `-X main.version=${EXPORTER}`,
      },
      path: "/exporter",
      entrypoint: ["/exporter"],
      user: NOBODY,
    },
  },
};

/** Installed after everything that it monitors, so its images are pulled once the sites are running. */
export const monitoring: Descriptor<typeof IMAGES> = {
  isEnabled: isMonitored,
  dependsOn: "earlier",
  optionalWorkloads: [OPTIONAL_WORKLOAD],
  images: IMAGES,
  testParts: [
    {
      ...describeProgram("prometheus/cmd/promtool", PROMETHEUS),
      purpose: "Tests the alerting rules",
      seconds: 40,
    },
  ],
  render,
};

function describeProgram(path: string, version: string) {
  return {
    name: path.slice(path.lastIndexOf("/") + 1),
    version,
    group: COMPONENT,
    package: `github.com/prometheus/${path}`,
    ldflags: `-X github.com/prometheus/common/version.Version=${version.slice(1)}`,
  };
}

function describeServer(storageFlag: string, program: Program): Image {
  const { name, version } = program;
  return {
    repository: `quay.io/prometheus/${name}`,
    tag: version,
    lab: {
      program,
      path: `/bin/${name}`,
      entrypoint: [`/bin/${name}`],
      command: [`--config.file=/etc/${name}/${name}.yml`, `${storageFlag}=/${name}`],
      workingDirectory: `/${name}`,
      user: NOBODY,
      folders: [`/${name}`],
      certificates: true,
      compressed: true,
    },
  };
}

function render({ castle, images }: RenderInput<typeof IMAGES>): ComponentFiles {
  return {
    files: {
      "namespace.yaml": [monitoringNamespace()],
      "prometheus.yaml": prometheus(castle, images.prometheus),
      [ALERTMANAGER_FILE]: alertmanager(castle, images.alertmanager),
      ...(castle.monitoring?.exporter === false
        ? {}
        : { "talos-access.yaml": talosAccess(), "exporter.yaml": exporter(castle, images.exporter) }),
      "node-exporter.yaml": nodeExporter(castle, images.nodeExporter),
      ...(hasGrafana(castle) ? { "grafana.yaml": grafana(castle, images.grafana) } : {}),
    },
  };
}

export function monitoringNamespace(): Manifest {
  return renderNamespace(namespace, labels(COMPONENT, COMPONENT), "restricted");
}

/** A lab without internet access cannot pull Grafana; spec/warnings.ts says so to the user. */
export function hasGrafana(castle: Castle): boolean {
  return castle.monitoring?.grafana === true && getLab(castle)?.internet !== false;
}
