import type { Fields, Manifest } from "./manifest.ts";
import { deadNodeTolerations, podSecurity, type PodSecurity, restrictedPod } from "./pod.ts";

const RBAC = "rbac.authorization.k8s.io";

/** @param labels besides those of Pod Security */
export function renderNamespace(
  name: string,
  labels: Readonly<Record<string, string>>,
  level: PodSecurity,
): Manifest {
  return {
    apiVersion: "v1",
    kind: "Namespace",
    metadata: { name, labels: { ...labels, ...podSecurity(level) } },
  };
}

export interface PolicyRule {
  readonly apiGroups: readonly string[];
  readonly resources: readonly string[];
  readonly verbs: readonly string[];
}

/** A rule of a role. @param group empty for the core API */
export function allow(group: string, resources: readonly string[], verbs: readonly string[]): PolicyRule {
  return { apiGroups: [group], resources, verbs };
}

/** Grants a Role or a ClusterRole to service accounts. */
export function renderBinding(
  metadata: Manifest["metadata"],
  role: { readonly kind: string; readonly name: string },
  ...accounts: readonly { readonly name: string; readonly namespace: string }[]
): Manifest {
  return {
    apiVersion: `${RBAC}/v1`,
    kind: `${role.kind}Binding`,
    metadata,
    roleRef: { apiGroup: RBAC, ...role },
    subjects: accounts.map((account) => ({ kind: "ServiceAccount", ...account })),
  };
}

interface DeploymentSpec extends Fields {
  readonly matchLabels: Fields;
  /** Of the pods. */
  readonly annotations?: Fields;
  readonly pod: Fields;
}

/** By default one restricted pod, which soon leaves a failed node. The pods have the Deployment's labels. */
export function renderDeployment(
  metadata: Manifest["metadata"],
  { matchLabels, annotations, pod, ...settings }: DeploymentSpec,
): Manifest {
  const template = {
    metadata: { ...(annotations && { annotations }), labels: { ...metadata.labels, ...matchLabels } },
    spec: { securityContext: restrictedPod, tolerations: deadNodeTolerations, ...pod },
  };
  const spec = { replicas: 1, selector: { matchLabels }, ...settings, template };
  return { apiVersion: "apps/v1", kind: "Deployment", metadata, spec };
}

/** The annotations by which Prometheus finds a pod's metrics. */
export function annotateMetrics(port: number, isScraped = true): Readonly<Record<string, string>> {
  return { "prometheus.io/port": String(port), "prometheus.io/scrape": String(isScraped) };
}

/** An environment variable with a field of its pod. */
export function exposeField(name: string, fieldPath: string): object {
  return { name, valueFrom: { fieldRef: { fieldPath } } };
}

/** A Service with one port, which leads to the container port of that name. */
export function renderService(
  metadata: Manifest["metadata"],
  name: string,
  port: number,
  selector: object,
): Manifest {
  const ports = [{ name, port, protocol: "TCP", targetPort: name }];
  return { apiVersion: "v1", kind: "Service", metadata, spec: { ports, selector } };
}

/** Lets a drain stop one of the pods at a time. */
export function renderBudget(metadata: Manifest["metadata"], matchLabels: object): Manifest {
  const spec = { maxUnavailable: 1, selector: { matchLabels } };
  return { apiVersion: "policy/v1", kind: "PodDisruptionBudget", metadata, spec };
}
