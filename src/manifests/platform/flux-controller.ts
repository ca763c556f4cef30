import { labels } from "./labels.ts";
import type { Manifest } from "./manifest.ts";
import { annotateMetrics, renderDeployment, renderService } from "./objects.ts";
import { restrictedContainer } from "./pod.ts";

export const FLUX_NAMESPACE = "flux-system";
export const FLUX_METRICS_PORT = 8080;

interface FluxController {
  readonly component: string;
  readonly name: string;
  readonly image: string;
  readonly args: readonly string[];
  readonly memoryLimit?: string;
  /** Whether it keeps artifacts and serves them to other controllers. */
  readonly artifacts: boolean;
}

const ARTIFACTS = { name: "http", containerPort: 9090, protocol: "TCP" };

/** One controller of Flux and, where it serves artifacts, its Service. */
export function fluxController(controller: FluxController): Manifest[] {
  const { component, name, artifacts } = controller;
  const metadata = { name, namespace: FLUX_NAMESPACE, labels: labels(component, name) };
  return [
    renderDeployment(metadata, {
      matchLabels: { app: name },
      // Two at once would share neither artifacts nor the lease.
      strategy: { type: "Recreate" },
      annotations: annotateMetrics(FLUX_METRICS_PORT),
      pod: podSpec(controller),
    }),
    ...(artifacts ? [renderService(metadata, ARTIFACTS.name, 80, { app: name })] : []),
  ];
}

function podSpec({ name, image, args, memoryLimit = "1Gi", artifacts }: FluxController) {
  const volumes = artifacts ? { data: "/data", tmp: "/tmp" } : { tmp: "/tmp" };
  return {
    containers: [
      {
        name: "manager",
        image,
        args: [
          "--watch-all-namespaces",
          "--log-level=info",
          "--log-encoding=json",
          "--enable-leader-election",
          ...args,
        ],
        env: [
          {
            name: "RUNTIME_NAMESPACE",
            valueFrom: { fieldRef: { apiVersion: "v1", fieldPath: "metadata.namespace" } },
          },
          ...(artifacts ? [{ name: "TUF_ROOT", value: "/tmp/.sigstore" }] : []),
          {
            name: "GOMEMLIMIT",
            valueFrom: { resourceFieldRef: { containerName: "manager", resource: "limits.memory" } },
          },
        ],
        livenessProbe: { httpGet: { path: "/healthz", port: "healthz" } },
        ports: [
          ...(artifacts ? [ARTIFACTS] : []),
          { name: "http-prom", containerPort: FLUX_METRICS_PORT, protocol: "TCP" },
          { name: "healthz", containerPort: 9440, protocol: "TCP" },
        ],
        readinessProbe: {
          httpGet: artifacts ? { path: "/", port: ARTIFACTS.name } : { path: "/readyz", port: "healthz" },
          periodSeconds: 2,
        },
        resources: {
          limits: { memory: memoryLimit },
          requests: { cpu: artifacts ? "50m" : "100m", memory: "64Mi" },
        },
        securityContext: restrictedContainer,
        volumeMounts: Object.entries(volumes).map(([name, mountPath]) => ({ name, mountPath })),
      },
    ],
    serviceAccountName: name,
    terminationGracePeriodSeconds: artifacts ? 10 : 60,
    volumes: Object.keys(volumes).map((name) => ({ name, emptyDir: {} })),
  };
}
