import { z } from "zod";
import { CastleError } from "../../../support/errors/castle-error.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { applyObjects } from "../../../clients/kubernetes/apply.ts";
import { Namespaces } from "../../../clients/kubernetes/model/core.ts";
import { defineKind, type ObjectOf } from "../../../clients/kubernetes/model/kind.ts";
import {
  flag,
  formatId,
  matchesSelector,
  type objectShape,
  selectorShape,
} from "../../../clients/kubernetes/model/meta.ts";
import { list, listIfServed, remove } from "../../../clients/kubernetes/model/read.ts";
import { buildBackupRules } from "../../../manifests/platform/monitoring/rules.ts";
import { STORAGE_NAMESPACE } from "../../../manifests/platform/storage/layout.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { BACKUP_METRICS_LABEL } from "../../../formats/kubernetes-keys.ts";

const API_VERSION = "monitoring.coreos.com/v1";
const NAME = "castle-backup";

/** Without an object selector, Prometheus selects nothing; without a namespace selector, only its own namespace. */
const selector = selectorShape.nullish();
const Prometheuses = defineKind(API_VERSION, "Prometheus", {
  spec: z
    .object({
      podMonitorSelector: selector,
      podMonitorNamespaceSelector: selector,
      ruleSelector: selector,
      ruleNamespaceSelector: selector,
      ignoreNamespaceSelectors: flag,
      alerting: z.object({ alertmanagers: z.array(z.unknown()).nullish() }).nullish(),
    })
    .prefault({}),
});
const KINDS = {
  podMonitor: defineKind(API_VERSION, "PodMonitor", {}),
  rule: defineKind(API_VERSION, "PrometheusRule", {}),
};

type Prometheus = ObjectOf<typeof Prometheuses>;
type Run = Pick<CastleRun, "castle" | "signal">;

const sendsAlerts = ({ spec }: Prometheus) => Number((spec.alerting?.alertmanagers?.length ?? 0) > 0);

/**
 * Gives a Prometheus of the Prometheus Operator the backup's metrics and rules, with the labels and in the namespace
 * that it selects.
 * @throws CastleError backup/metrics, kubernetes/…
 */
export async function installMonitors({ castle, signal }: Run, api: KubernetesApi): Promise<void> {
  const servers = await listIfServed(api, Prometheuses, { signal });
  if (servers === undefined || servers.length === 0) {
    throw new CastleError("backup/metrics", {
      message:
        "castle cannot install the backup alerts: the cluster has no Prometheus of the Prometheus Operator",
      hint: "run castle up once it is there; without the operator, add the output of castle alerts rules to your Prometheus",
    });
  }
  const namespaces = (await list(api, Namespaces, { signal })).map(({ metadata }) => metadata);
  const [found] = servers
    .toSorted((one, other) => sendsAlerts(other) - sendsAlerts(one))
    .flatMap((server) => {
      const [monitor, rule] = [place(server, "podMonitor", namespaces), place(server, "rule", namespaces)];
      return monitor && rule ? { monitor, rule } : [];
    });
  if (found === undefined) {
    throw new CastleError("backup/metrics", {
      message: `castle cannot install the backup alerts: Prometheus ${servers.map(formatId).join(", ")} selects no PodMonitor or no PrometheusRule that castle can create`,
      hint: `set its podMonitorSelector and ruleSelector, let it select the namespace ${STORAGE_NAMESPACE}, and run castle up`,
    });
  }
  const scrape = {
    namespaceSelector: { matchNames: [STORAGE_NAMESPACE] },
    selector: { matchLabels: { "app.kubernetes.io/name": "backup-metrics" } },
    podMetricsEndpoints: [{ port: "http" }],
  };
  const objects = [
    { apiVersion: API_VERSION, kind: KINDS.podMonitor.kind, metadata: found.monitor, spec: scrape },
    { apiVersion: API_VERSION, kind: KINDS.rule.kind, metadata: found.rule, spec: buildBackupRules(castle) },
  ];
  await applyObjects(api, objects, { force: true, signal });
  await removeMonitors(api, signal, objects);
}

export async function removeMonitors(
  api: KubernetesApi,
  signal: AbortSignal,
  kept: readonly { readonly kind: string; readonly metadata: { readonly namespace: string } }[] = [],
): Promise<void> {
  for (const kind of Object.values(KINDS)) {
    const wanted = kept.find((object) => object.kind === kind.kind)?.metadata.namespace;
    for (const { metadata } of (await listIfServed<z.infer<typeof objectShape>>(api, kind, {
      labelSelector: BACKUP_METRICS_LABEL,
      signal,
    })) ?? [])
      if (metadata.namespace !== wanted) await remove(api, kind, { ...metadata, signal });
  }
}

/** Returns a name, namespace and labels that this Prometheus selects; undefined if castle finds none. */
function place(
  { metadata: { namespace: own }, spec }: Prometheus,
  kind: keyof typeof KINDS,
  namespaces: readonly Pick<Prometheus["metadata"], "name" | "labels">[],
) {
  const [objects, scope] = [spec[`${kind}Selector`], spec[`${kind}NamespaceSelector`]];
  if (!objects) return undefined;
  const required = objects.matchExpressions
    .filter(({ operator }) => operator === "In" || operator === "Exists")
    .map(({ key, values: [value = "true"] }) => [key, value] as const);
  const labels = { ...Object.fromEntries(required), ...objects.matchLabels, [BACKUP_METRICS_LABEL]: "true" };
  const isSelected = (name: string) =>
    scope ? namespaces.some((one) => one.name === name && matchesSelector(one.labels, scope)) : name === own;
  const isConfined = kind === "podMonitor" && spec.ignoreNamespaceSelectors;
  const namespace = [STORAGE_NAMESPACE, ...(isConfined ? [] : [own])].find(isSelected);
  return namespace === undefined || !matchesSelector(labels, objects)
    ? undefined
    : { name: NAME, namespace, labels };
}
