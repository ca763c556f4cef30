import type { Castle } from "../../spec/castle.ts";
import {
  containerPort,
  listenFlag,
  lowPorts,
  metrics,
  ping,
  plain,
  REDIRECT_PRIORITY,
  secure,
} from "./entry-points.ts";
import { labels, selector } from "./labels.ts";
import type { Manifest } from "./manifest.ts";
import { annotateMetrics, renderDeployment } from "./objects.ts";
import { restrictedContainer, restrictedPod, spread, countReplicas } from "./pod.ts";
import { isUntainted } from "../../spec/workload-nodes.ts";

const NAME = "traefik";

/** The middleware that every request passes, in Traefik's own namespace. */
export const RETRY = "retry";

/** How long a pod keeps listening after it stops being ready, so that the address can move first. */
const DRAIN_SECONDS = 10;

/** Allows for slow responses on a node with no spare CPU. */
const PROBE_TIMEOUT_SECONDS = 5;
const READY_PATH = "/ready";

/**
 * The route for the readiness probe. /ping succeeds too early, while visitors would still get Traefik's default
 * certificate and a 404. This route is loaded with the sites' routes and certificates.
 */
export function readinessRoute(namespace: string): Manifest {
  return {
    apiVersion: "traefik.io/v1alpha1",
    kind: "IngressRoute",
    metadata: { name: "ready", namespace, labels: labels(NAME, NAME) },
    spec: {
      entryPoints: [ping.name],
      routes: [
        {
          kind: "Rule",
          match: `Path(\`${READY_PATH}\`)`,
          // A user's route that names no entry point is on all of them.
          priority: REDIRECT_PRIORITY,
          services: [{ kind: "TraefikService", name: "ping@internal" }],
        },
      ],
    },
  };
}

export function traefikDeployment(castle: Castle, namespace: string, image: string): Manifest {
  const matchLabels = selector(NAME, NAME);
  const metadata = { name: NAME, namespace, labels: labels(NAME, NAME) };
  return renderDeployment(metadata, {
    progressDeadlineSeconds: 120,
    replicas: countReplicas(castle),
    matchLabels,
    strategy: { rollingUpdate: { maxSurge: 1, maxUnavailable: 0 }, type: "RollingUpdate" },
    annotations: annotateMetrics(metrics.port),
    pod: {
      containers: [
        {
          name: NAME,
          image,
          args: flags(castle, namespace),
          livenessProbe: {
            failureThreshold: 3,
            httpGet: { path: "/ping", port: ping.name },
            timeoutSeconds: PROBE_TIMEOUT_SECONDS,
          },
          ports: [plain, secure, ping, metrics].map(containerPort),
          readinessProbe: {
            failureThreshold: 2,
            httpGet: { path: READY_PATH, port: ping.name },
            periodSeconds: 2,
            timeoutSeconds: PROBE_TIMEOUT_SECONDS,
          },
          resources: {
            limits: { memory: "512Mi" },
            requests: { cpu: chooseCpuRequest(castle), memory: "64Mi" },
          },
          securityContext: restrictedContainer,
          volumeMounts: [{ name: "tmp", mountPath: "/tmp" }],
        },
      ],
      securityContext: { ...restrictedPod, sysctls: lowPorts },
      serviceAccountName: NAME,
      terminationGracePeriodSeconds: 3 * DRAIN_SECONDS,
      topologySpreadConstraints: spread(matchLabels, castle),
      volumes: [{ name: "tmp", emptyDir: {} }],
    },
  });
}

/**
 * Guarantees Traefik CPU time on a busy node, such as one that takes over pods from a drain. A single core cannot fit
 * this request along with the rest of the platform.
 */
function chooseCpuRequest({ nodes }: Castle): string {
  return nodes.filter(isUntainted).some(({ cores }) => cores < 2) ? "50m" : "300m";
}

/** The API and its dashboard stay off: both are on only where a flag asks for them. */
function flags({ ingress }: Castle, namespace: string): string[] {
  const redirect = `--entryPoints.${plain.name}.http.redirections.entryPoint`;
  return [
    ...[plain, secure, ping, metrics].map(listenFlag),
    ...[plain, secure].flatMap(({ name }) => [
      `--entryPoints.${name}.http.middlewares=${namespace}-${RETRY}@kubernetescrd`,
      `--entryPoints.${name}.transport.lifeCycle.requestAcceptGraceTimeout=${DRAIN_SECONDS}`,
      `--entryPoints.${name}.transport.lifeCycle.graceTimeOut=${DRAIN_SECONDS}`,
    ]),
    ...(ingress?.tls === undefined
      ? []
      : [
          `--entryPoints.${secure.name}.http.tls=true`,
          `${redirect}.to=:${secure.port}`,
          `${redirect}.scheme=https`,
          `${redirect}.permanent=true`,
          `${redirect}.priority=${REDIRECT_PRIORITY}`,
        ]),
    "--providers.kubernetesCRD=true",
    "--providers.kubernetesIngress=true",
    `--providers.kubernetesIngress.ingressEndpoint.publishedService=${namespace}/${NAME}`,
    "--providers.kubernetesGateway=true",
    `--providers.kubernetesGateway.statusAddress.service.namespace=${namespace}`,
    `--providers.kubernetesGateway.statusAddress.service.name=${NAME}`,
    "--providers.providersThrottleDuration=500ms",
    // Give up on a pod on a failed node before the client times out.
    "--serversTransport.forwardingTimeouts.dialTimeout=200ms",
    "--ping=true",
    `--ping.entryPoint=${ping.name}`,
    "--metrics.prometheus=true",
    `--metrics.prometheus.entryPoint=${metrics.name}`,
    "--metrics.prometheus.addRoutersLabels=true",
    "--accessLog=true",
    "--accessLog.format=json",
    "--log.format=json",
    "--log.level=INFO",
    "--global.checkNewVersion=false",
    "--global.sendAnonymousUsage=false",
  ];
}
