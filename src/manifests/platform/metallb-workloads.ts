import type { Castle } from "../../spec/castle.ts";
import { labels } from "./labels.ts";
import type { Manifest } from "./manifest.ts";
import { annotateMetrics, exposeField, renderDeployment } from "./objects.ts";
import { restrictedContainer } from "./pod.ts";
import { listPlatformNodes } from "../../spec/workload-nodes.ts";

export const METALLB_NAMESPACE = "metallb-system";
export const SPEAKER_EXCLUSIONS = "metallb-excludel2";

const MONITORING = { name: "monitoring", containerPort: 7472 };
const HEALTH_PORT = 17472;
const MEMBERLIST_PORT = 7946;

/** MetalLB's controller finds the speakers by these two, so they are upstream's own. */
function podLabels(component: string) {
  return { app: "metallb", component };
}

const scraped = { ...annotateMetrics(MONITORING.containerPort), "prometheus.io/scheme": "https" };

function buildProbes(address: { readonly host?: string } = {}) {
  const get = (path: string) => ({ httpGet: { ...address, path, port: HEALTH_PORT } });
  return {
    livenessProbe: { ...get("/healthz"), initialDelaySeconds: 10, periodSeconds: 10 },
    readinessProbe: { ...get("/readyz"), periodSeconds: 2 },
  };
}

export function controllerDeployment(image: string): Manifest {
  const metadata = {
    name: "controller",
    namespace: METALLB_NAMESPACE,
    labels: labels("metallb", "controller"),
  };
  return renderDeployment(metadata, {
    revisionHistoryLimit: 3,
    matchLabels: podLabels("controller"),
    annotations: scraped,
    pod: {
      containers: [
        {
          name: "controller",
          image,
          args: [`--port=${MONITORING.containerPort}`, "--log-level=info"],
          env: [
            exposeField("METALLB_POD_NAME", "metadata.name"),
            { name: "METALLB_ML_SECRET_NAME", value: "memberlist" },
            { name: "METALLB_DEPLOYMENT", value: "controller" },
          ],
          ports: [MONITORING, { name: "webhook-server", containerPort: 9443 }],
          ...buildProbes(),
          resources: { requests: { cpu: "20m", memory: "48Mi" } },
          securityContext: restrictedContainer,
          volumeMounts: [
            { name: "cert", mountPath: "/tmp/k8s-webhook-server/serving-certs", readOnly: true },
          ],
        },
      ],
      serviceAccountName: "controller",
      terminationGracePeriodSeconds: 0,
      volumes: [{ name: "cert", secret: { secretName: "metallb-webhook-cert" } }],
    },
  });
}

/** Makes a speaker announce from nodes that a Talos label excludes from load balancing. */
export const IGNORES_EXCLUSION = "--ignore-exclude-lb";

/** On every node that may run a Service's pods: with `externalTrafficPolicy: Local`, no other node announces it. */
export function speakerDaemonSet(image: string, castle: Castle): Manifest {
  const nodes = listPlatformNodes(castle);
  const usesControlPlanes = nodes.length === 0 || nodes.some(({ role }) => role === "controlplane");
  const taintKeys = new Set(castle.nodes.flatMap(({ taints }) => taints.map(({ key }) => key)));
  const tolerations = [...taintKeys].toSorted().map((key) => ({ key, operator: "Exists" }));
  const matchLabels = podLabels("speaker");
  return {
    apiVersion: "apps/v1",
    kind: "DaemonSet",
    metadata: { name: "speaker", namespace: METALLB_NAMESPACE, labels: labels("metallb", "speaker") },
    spec: {
      selector: { matchLabels },
      template: {
        metadata: { annotations: scraped, labels: { ...labels("metallb", "speaker"), ...matchLabels } },
        spec: {
          containers: [
            {
              name: "speaker",
              image,
              args: [
                `--port=${MONITORING.containerPort}`,
                "--log-level=info",
                ...(usesControlPlanes ? [IGNORES_EXCLUSION] : []),
              ],
              env: [
                exposeField("METALLB_NODE_NAME", "spec.nodeName"),
                exposeField("METALLB_POD_NAME", "metadata.name"),
                exposeField("METALLB_ML_BIND_ADDR", "status.podIP"),
                { name: "METALLB_ML_LABELS", value: "app=metallb,component=speaker" },
                { name: "METALLB_ML_SECRET_KEY_PATH", value: "/etc/ml_secret_key" },
              ],
              ports: [
                MONITORING,
                { name: "memberlist-tcp", containerPort: MEMBERLIST_PORT, protocol: "TCP" },
                { name: "memberlist-udp", containerPort: MEMBERLIST_PORT, protocol: "UDP" },
              ],
              // On the node's network, the speaker answers probes on loopback only.
              ...buildProbes({ host: "127.0.0.1" }),
              resources: { requests: { cpu: "20m", memory: "48Mi" } },
              securityContext: {
                ...restrictedContainer,
                capabilities: { add: ["NET_RAW"], drop: ["ALL"] },
              },
              volumeMounts: [
                { name: "memberlist", mountPath: "/etc/ml_secret_key", readOnly: true },
                { name: "exclusions", mountPath: "/etc/metallb", readOnly: true },
              ],
            },
          ],
          hostNetwork: true,
          serviceAccountName: "speaker",
          terminationGracePeriodSeconds: 2,
          ...(tolerations.length === 0 ? {} : { tolerations }),
          volumes: [
            { name: "memberlist", secret: { secretName: "memberlist" } },
            { name: "exclusions", configMap: { defaultMode: 0o400, name: SPEAKER_EXCLUSIONS } },
          ],
        },
      },
    },
  };
}
