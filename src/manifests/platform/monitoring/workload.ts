import { labels, selector } from "../labels.ts";
import type { Manifest } from "../manifest.ts";
import { annotateMetrics, renderBinding, renderDeployment, renderService } from "../objects.ts";
import { restrictedContainer, restrictedPod } from "../pod.ts";
import { COMPONENT, metadataOf, namespace } from "./names.ts";
import { sha256 } from "../../../support/sha256.ts";
import { CONFIG_ANNOTATION } from "../../../formats/kubernetes-keys.ts";

interface Workload {
  readonly name: string;
  readonly image: string;
  readonly args?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  readonly port: number;
  /** Path that answers 200 once it can do its work. */
  readonly ready: string;
  readonly memory: { readonly request: string; readonly limit: string };
  /** The service account; none by default. */
  readonly account?: string;
  readonly user?: number;
  /** True by default. */
  readonly isScraped?: boolean;
  /** Path in the container → volume. */
  readonly volumes: Readonly<Record<string, VolumeSource>>;
  /** Changing this text restarts the pod, for programs that do not reload their configuration. */
  readonly restartsOn?: string;
}

type VolumeSource = Readonly<Record<string, unknown>>;

/** One restricted pod, and a Service that leads to it. */
export function workload(options: Workload): Manifest[] {
  const { name, port, restartsOn, isScraped } = options;
  const matchLabels = selector(COMPONENT, name);
  return [
    renderDeployment(metadataOf(name), {
      progressDeadlineSeconds: 120,
      matchLabels,
      strategy: { type: "Recreate" },
      annotations: {
        ...(restartsOn === undefined ? {} : { [CONFIG_ANNOTATION]: sha256(restartsOn).slice(0, 16) }),
        ...annotateMetrics(port, isScraped),
      },
      pod: podSpec(options),
    }),
    renderService(metadataOf(name), "http", port, matchLabels),
  ];
}

/** A workload's service account, with a ClusterRole that has these rules. */
export function clusterAccess(name: string, rules: readonly object[]): Manifest[] {
  const metadata = { name: `castle-${name}`, labels: labels(COMPONENT, name) };
  return [
    { apiVersion: "v1", kind: "ServiceAccount", metadata: metadataOf(name) },
    { apiVersion: "rbac.authorization.k8s.io/v1", kind: "ClusterRole", metadata, rules },
    renderBinding(metadata, { kind: "ClusterRole", name: metadata.name }, { name, namespace }),
  ];
}

function podSpec({ name, image, args, env, port, ready, memory, account, user, volumes }: Workload) {
  const mounts = Object.keys(volumes).map((mountPath, index) => ({ name: `volume-${index}`, mountPath }));
  return {
    ...(account === undefined ? { automountServiceAccountToken: false } : { serviceAccountName: account }),
    containers: [
      {
        name,
        image,
        ...(args === undefined ? {} : { args }),
        ...(env === undefined ? {} : { env: Object.entries(env).map(([name, value]) => ({ name, value })) }),
        ports: [{ name: "http", containerPort: port, protocol: "TCP" }],
        readinessProbe: { httpGet: { path: ready, port: "http" }, periodSeconds: 2 },
        resources: { limits: { memory: memory.limit }, requests: { cpu: "20m", memory: memory.request } },
        securityContext: restrictedContainer,
        volumeMounts: mounts,
      },
    ],
    securityContext:
      user === undefined
        ? restrictedPod
        : { ...restrictedPod, fsGroup: user, runAsGroup: user, runAsUser: user },
    volumes: Object.values(volumes).map((source, index) => ({ name: `volume-${index}`, ...source })),
  };
}
