import { stringify } from "yaml";
import { APPS } from "../../manifests/platform/app-names.ts";
import { FLUX_NAMESPACE } from "../../manifests/platform/flux-controller.ts";
import type { ChartReference } from "./chart-reference.ts";
import type { AppVolume } from "./volumes.ts";

/** File contents by path in an application's folder. */
export type Files = Readonly<Record<string, string>>;

export const NAMESPACE_FILE = "namespace.yaml";
export const INGRESS_FILE = "ingress.yaml";
export const VOLUMES_FILE = "volumes.yaml";

/** Quotes what Kubernetes would not read as a string, such as `no` or 1.10. */
function quote(text: string): string {
  return stringify(text, { compat: "yaml-1.1", lineWidth: 0 }).trimEnd();
}

function renderHead(apiVersion: string, kind: string, name: string, namespace = name): string {
  return `apiVersion: ${apiVersion}
kind: ${kind}
metadata:
  name: ${quote(name)}
  namespace: ${quote(namespace)}`;
}

export const POD_SECURITY_LEVELS = ["baseline", "privileged", "restricted"] as const;
export type PodSecurityLevel = (typeof POD_SECURITY_LEVELS)[number];

const LEVEL_NOTES: Readonly<Record<PodSecurityLevel, string>> = {
  baseline: "baseline allows root in a container. Host paths and the host's network need privileged.",
  privileged: "privileged allows everything: a pod in this namespace can take over its node.",
  restricted: "restricted rejects pods that run as root, keep capabilities, or lack a seccomp profile.",
};

export function renderNamespace(name: string, level: PodSecurityLevel = "baseline"): string {
  return `# Deleting this file deletes the namespace and everything in it, including its volumes.
apiVersion: v1
kind: Namespace
metadata:
  name: ${quote(name)}
  labels:
    # ${LEVEL_NOTES[level]}
    pod-security.kubernetes.io/enforce: ${level}
    pod-security.kubernetes.io/warn: ${level}
`;
}

function renderClaim(app: string, { name, size }: AppVolume): string {
  return `# The data belongs to this namespace and name: a claim with another name starts empty.
${renderHead("v1", "PersistentVolumeClaim", name, app)}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: ${size}
`;
}

function renderMounts(volumes: readonly AppVolume[]): string {
  const mounts = volumes.map(
    ({ name, path }) => `            - name: ${quote(name)}\n              mountPath: ${quote(path)}\n`,
  );
  const claims = volumes.map(
    ({ name }) =>
      `        - name: ${quote(name)}\n          persistentVolumeClaim: { claimName: ${quote(name)} }\n`,
  );
  return `          volumeMounts:\n${mounts.join("")}      volumes:\n${claims.join("")}`;
}

const RECREATE = `
  # The old pod stops before the new one starts, so that only one writes to the data.
  strategy: { type: Recreate }`;

export function renderImageApp(
  name: string,
  image: string,
  port: number,
  volumes: readonly AppVolume[] = [],
): Files {
  const hasVolumes = volumes.length > 0;
  const label = `app.kubernetes.io/name: ${quote(name)}`;
  return {
    [NAMESPACE_FILE]: renderNamespace(name),
    ...(hasVolumes
      ? { [VOLUMES_FILE]: volumes.map((volume) => renderClaim(name, volume)).join("---\n") }
      : {}),
    "deployment.yaml": `${renderHead("apps/v1", "Deployment", name)}
spec:
  replicas: 1${hasVolumes ? RECREATE : ""}
  selector:
    matchLabels:
      ${label}
  template:
    metadata:
      labels:
        ${label}
    spec:
      automountServiceAccountToken: false
      # Kubernetes would set NAME_PORT to a URL, which many programs read as their own setting.
      enableServiceLinks: false
      containers:
        - name: ${quote(name)}
          # To upgrade, change the tag and push.
          image: ${quote(image)}
          # env:
          #   - { name: TZ, value: UTC }
          ports:
            - name: main
              containerPort: ${port}
          # The pod gets requests once it accepts connections.
          readinessProbe:
            tcpSocket:
              port: main
            periodSeconds: 2
          resources:
            requests:
              cpu: 10m
              memory: 32Mi
${hasVolumes ? renderMounts(volumes) : ""}`,
    "service.yaml": `# Other pods reach the application at ${name}.${name}.svc:${port}.
${renderHead("v1", "Service", name)}
spec:
  selector:
    ${label}
  ports:
    - port: ${port}
      targetPort: main
`,
  };
}

export interface ChartSettings {
  readonly chart: ChartReference;
  /** YAML text. */
  readonly values: string | undefined;
  /** The OCI registry uses plain HTTP. */
  readonly insecure: boolean;
  readonly podSecurity?: PodSecurityLevel | undefined;
}

export const SOURCE_KINDS = { oci: "OCIRepository", helm: "HelmRepository", git: "GitRepository" } as const;
const UPGRADE = "# To upgrade, change the next line and push.";

/** The version or commit that a folder's files ask for. */
export function findPin(files: Files): string | undefined {
  return new RegExp(String.raw`${UPGRADE}\n *(?:version|tag|commit): "?([-\w.+]+)`).exec(
    Object.values(files).join(""),
  )?.[1];
}

/** @param pin what Flux resolved a branch or a missing version to */
export function renderChartApp(name: string, settings: ChartSettings, pin?: string): Files {
  const { chart, values } = settings;
  return {
    [NAMESPACE_FILE]: renderNamespace(name, settings.podSecurity),
    ...(chart.kind === "local"
      ? {}
      : {
          "source.yaml": `${renderHead("source.toolkit.fluxcd.io/v1", SOURCE_KINDS[chart.kind], name)}
spec:
  interval: 10m
  url: ${chart.url}
  # For a private source, add an encrypted Secret with the login to this folder.
  # secretRef: { name: ${name}-login }
${renderSourceRef(settings, pin)}`,
        }),
    "release.yaml": `${renderHead("helm.toolkit.fluxcd.io/v2", "HelmRelease", name)}
spec:
  interval: 10m
${renderChart(name, chart, pin)}
  # A failed attempt is repeated without uninstalling, so that volumes stay.
  install:
    strategy: { name: RetryOnFailure, retryInterval: 1m }
  upgrade:
    strategy: { name: RetryOnFailure, retryInterval: 1m }
    crds: CreateReplace
  # Passwords belong in this Secret, under the key values.yaml. Encrypt it with SOPS and add it to this folder.
  valuesFrom:
    - { kind: Secret, name: ${name}-values, optional: true }
  # The chart's settings, as in a values.yaml.
  values:${values === undefined ? " {}" : `\n${values.replace(/(?<=^|\n)(?=[^\n])/g, "    ")}`}
`,
  };
}

function renderSourceRef(
  { chart: { kind, version }, insecure }: ChartSettings,
  pin: string | undefined,
): string {
  if (kind === "helm") return "";
  const ref = `  ref:\n    ${UPGRADE}\n   `;
  if (kind === "oci") {
    // A tag cannot contain the plus sign of a version.
    const tag = (version ?? pin)?.replace("+", "_");
    return `${insecure ? "  insecure: true\n" : ""}  layerSelector:
    mediaType: application/vnd.cncf.helm.chart.content.v1.tar+gzip
    operation: copy
${ref} ${tag === undefined ? 'semver: "*"' : `tag: ${quote(tag)}`}
`;
  }
  const name = version ?? "main";
  if (/^[\da-f]{40}$/.test(name)) return `${ref} commit: ${quote(name)}\n`;
  if (name.startsWith("refs/tags/") || /^v?\d[\d.]*$|\d\.\d+\.\d/.test(name)) {
    return `${ref} tag: ${quote(name.replace("refs/tags/", ""))}\n`;
  }
  return `${ref} ${pin === undefined ? "" : `commit: ${quote(pin)}\n    `}branch: ${quote(name)}\n`;
}

function renderChart(
  name: string,
  { kind, chart, version }: ChartReference,
  pin: string | undefined,
): string {
  if (kind === "oci") return `  chartRef: { kind: OCIRepository, name: ${quote(name)} }`;
  const source =
    kind === "local"
      ? `kind: GitRepository, name: ${APPS}, namespace: ${FLUX_NAMESPACE}`
      : `kind: ${SOURCE_KINDS[kind]}, name: ${quote(name)}`;
  const upgrade = {
    helm: `${UPGRADE}\n      version: ${quote(version ?? pin ?? "*")}`,
    git: "reconcileStrategy: Revision",
    local: "# To upgrade, raise the version in the chart's Chart.yaml and push.",
  };
  return `  chart:
    spec:
      chart: ${quote(chart)}
      ${upgrade[kind]}
      sourceRef: { ${source} }`;
}

export interface Backend {
  readonly service: string;
  readonly port: number;
  /** The port serves HTTPS. */
  readonly secure?: boolean;
}

const EXPOSURE =
  "# Everyone who reaches the ingress can reach the application. Delete this file to keep it inside the cluster.";

/** @param issuer undefined: the host needs no certificate of its own */
export function renderIngress(
  name: string,
  host: string,
  { service, port, secure = false }: Backend,
  issuer: string | undefined,
): Files {
  if (secure) return { [INGRESS_FILE]: renderSecureRoute(name, host, { service, port }, issuer) };
  const annotations = `
  annotations:
    # cert-manager orders and renews a certificate for the hosts under tls.
    cert-manager.io/cluster-issuer: ${quote(issuer ?? "")}`;
  const tls = `
  tls:
    - hosts: [${host}]
      secretName: ${ingressName(name)}-tls`;
  return {
    [INGRESS_FILE]: `${EXPOSURE}
${renderHead("networking.k8s.io/v1", "Ingress", ingressName(name), name)}${issuer === undefined ? "" : annotations}
spec:
  ingressClassName: traefik${issuer === undefined ? "" : tls}
  rules:
    - host: ${host}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: ${quote(service)}
                port:
                  number: ${port}
`,
  };
}

/** An Ingress would need annotations on the Service for this, and that belongs to the chart. */
function renderSecureRoute(
  app: string,
  host: string,
  { service, port }: Backend,
  issuer: string | undefined,
): string {
  const name = ingressName(app);
  const certificate = `  tls:
    secretName: ${name}-tls
---
${renderHead("cert-manager.io/v1", "Certificate", name, app)}
spec:
  dnsNames: [${host}]
  issuerRef: { kind: ClusterIssuer, name: ${quote(issuer ?? "")} }
  secretName: ${name}-tls
`;
  return `${EXPOSURE}
${renderHead("traefik.io/v1alpha1", "ServersTransport", name, app)}
spec:
  # The application serves HTTPS itself, usually with a self-signed certificate. To verify that, use rootCAs instead.
  insecureSkipVerify: true
---
${renderHead("traefik.io/v1alpha1", "IngressRoute", name, app)}
spec:
  routes:
    - match: Host(\`${host}\`)
      services:
        - { name: ${quote(service)}, port: ${port}, scheme: https, serversTransport: ${name} }
${issuer === undefined ? "" : certificate}`;
}

/** Not the name of the release, which a chart's own Ingress usually has. */
export function ingressName(name: string): string {
  return `${name}-external`;
}
