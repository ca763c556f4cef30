import type { Descriptor, ModuleFiles } from "./component.ts";
import { labels, selector } from "./labels.ts";
import type { Manifest } from "./manifest.ts";
import { allow, renderBinding, renderDeployment, renderNamespace, renderService } from "./objects.ts";
import { restrictedContainer } from "./pod.ts";

const NAME = "metrics-server";
const VERSION = "v0.8.1";
const MODULE = "sigs.k8s.io/metrics-server";
/** The namespace and the roles do not have upstream's names, so Flux never overwrites or prunes a user's installation. */
const namespace = "castle-metrics";
const metadata = { name: NAME, namespace, labels: labels(namespace, NAME) };
const HTTPS = { name: "https", containerPort: 10250, protocol: "TCP" };
const RBAC = "rbac.authorization.k8s.io";

const IMAGES = {
  metricsServer: {
    repository: "registry.k8s.io/metrics-server/metrics-server",
    tag: VERSION,
    lab: {
      program: {
        name: NAME,
        version: VERSION,
        purpose: "Serves the CPU and memory usage of nodes and pods",
        seconds: 36,
        group: NAME,
        package: ".",
        ldflags: `-X k8s.io/client-go/pkg/version.gitVersion=${VERSION}`,
      },
      path: "/metrics-server",
      entrypoint: ["/metrics-server"],
      user: "65534",
    },
  },
};

const TEMPLATES =
  `apiservice certificate clusterrole clusterrole-aggregated-reader clusterrole-nanny clusterrolebinding
  clusterrolebinding-auth-delegator clusterrolebinding-nanny configmaps-nanny deployment pdb psp role-nanny rolebinding
  rolebinding-nanny service serviceaccount servicemonitor`
    .split(/\s+/)
    .map((name) => `templates/${name}.yaml`);

const CHART: ModuleFiles = {
  name: "metrics-server-chart",
  version: VERSION,
  purpose: "An upstream Helm chart, for tests",
  group: NAME,
  folders: [
    {
      module: MODULE,
      root: "charts/metrics-server",
      files: ["Chart.yaml", "values.yaml", "templates/_helpers.tpl", "templates/NOTES.txt", ...TEMPLATES].map(
        (path) => [path, path],
      ),
    },
  ],
};

/** Serves the Metrics API, which `kubectl top` and autoscalers read. */
export const metricsServer: Descriptor<typeof IMAGES> = {
  isEnabled: ({ monitoring }) => monitoring?.metricsServer === true,
  dependsOn: [],
  images: IMAGES,
  testParts: [CHART],
  render: ({ images }) => ({
    files: {
      "namespace.yaml": [renderNamespace(namespace, metadata.labels, "restricted")],
      "rbac.yaml": renderRoles(),
      "deployment.yaml": [renderServer(images.metricsServer)],
      "service.yaml": renderServices(),
    },
  }),
};

const readUsage = (group: string) => allow(group, ["nodes", "pods"], ["get", "list", "watch"]);

function renderRoles(): readonly Manifest[] {
  const apiVersion = `${RBAC}/v1`;
  const bind = (kind: string, role: string, binding: Manifest["metadata"]) =>
    renderBinding({ ...binding, labels: metadata.labels }, { kind, name: role }, { name: NAME, namespace });
  return [
    { apiVersion: "v1", kind: "ServiceAccount", metadata },
    {
      apiVersion,
      kind: "ClusterRole",
      metadata: { name: namespace, labels: metadata.labels },
      rules: [allow("", ["nodes/metrics"], ["get"]), readUsage("")],
    },
    {
      apiVersion,
      kind: "ClusterRole",
      metadata: {
        name: `${namespace}:reader`,
        labels: { ...metadata.labels, [`${RBAC}/aggregate-to-view`]: "true" },
      },
      rules: [readUsage("metrics.k8s.io")],
    },
    bind("ClusterRole", namespace, { name: namespace }),
    bind("ClusterRole", "system:auth-delegator", { name: `${namespace}:auth-delegator` }),
    bind("Role", "extension-apiserver-authentication-reader", { name: namespace, namespace: "kube-system" }),
  ];
}

function renderServer(image: string): Manifest {
  const probe = (path: string) => ({
    httpGet: { path, port: HTTPS.name, scheme: "HTTPS" },
    timeoutSeconds: 5,
  });
  const container = {
    name: NAME,
    image,
    args: [
      // The Talos kubelets sign their own serving certificates, unless the user runs an approver for their requests.
      "--kubelet-insecure-tls",
      "--kubelet-preferred-address-types=InternalIP",
      "--kubelet-use-node-status-port",
      "--cert-dir=/tmp",
      `--secure-port=${HTTPS.containerPort}`,
      "--metric-resolution=15s",
    ],
    ports: [HTTPS],
    livenessProbe: { ...probe("/livez"), failureThreshold: 6 },
    // Ready before the second scrape: while an APIService is unavailable, no namespace can be deleted.
    readinessProbe: { ...probe("/readyz?exclude=metric-storage-ready"), periodSeconds: 2 },
    resources: { limits: { memory: "512Mi" }, requests: { cpu: "20m", memory: "64Mi" } },
    securityContext: restrictedContainer,
    volumeMounts: [{ name: "tmp", mountPath: "/tmp" }],
  };
  return renderDeployment(metadata, {
    matchLabels: selector(namespace, NAME),
    pod: {
      containers: [container],
      priorityClassName: "system-cluster-critical",
      serviceAccountName: NAME,
      volumes: [{ name: "tmp", emptyDir: {} }],
    },
  });
}

function renderServices(): readonly Manifest[] {
  return [
    renderService(metadata, HTTPS.name, 443, selector(namespace, NAME)),
    {
      apiVersion: "apiregistration.k8s.io/v1",
      kind: "APIService",
      metadata: {
        name: "v1beta1.metrics.k8s.io",
        labels: metadata.labels,
        // A cluster has only one. If it points to the user's own server, it stays that way.
        annotations: { "kustomize.toolkit.fluxcd.io/ssa": "IfNotPresent" },
      },
      spec: {
        group: "metrics.k8s.io",
        groupPriorityMinimum: 100,
        insecureSkipTLSVerify: true,
        service: { name: NAME, namespace },
        version: "v1beta1",
        versionPriority: 100,
      },
    },
  ];
}
