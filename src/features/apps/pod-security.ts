import { parse } from "yaml";
import { findChartNeeds } from "../../cluster/examination/chart-needs.ts";
import { mergePatch, objectPath } from "../../clients/kubernetes/model/kind.ts";
import { listMetadata } from "../../clients/kubernetes/model/read.ts";
import { Jobs, WORKLOAD_KINDS } from "../../clients/kubernetes/model/workload.ts";
import { RETRIED_ANNOTATION } from "../../formats/kubernetes-keys.ts";
import type { AppRun } from "./app-run.ts";
import { findPodSecurity } from "./folder.ts";
import { type ChartSettings, type Files, NAMESPACE_FILE, type PodSecurityLevel } from "./manifests.ts";

/** The level for a chart's namespace. castle never grants `privileged` unasked, and keeps the level of an earlier run. */
export function selectPodSecurity(
  { name, report }: Pick<AppRun, "name" | "report">,
  { chart, values, podSecurity }: ChartSettings,
  existing: Files,
): PodSecurityLevel {
  const level = podSecurity ?? findPodSecurity(name, existing) ?? "baseline";
  const isPrivileged =
    level === "privileged" ||
    (podSecurity === undefined && /enforce: "?privileged/.test(existing[NAMESPACE_FILE] ?? ""));
  const needs = findChartNeeds(
    chart.kind === "oci" ? chart.url : chart.chart,
    parse(values ?? "", { logLevel: "silent" }),
  );
  if (needs !== undefined && !isPrivileged) {
    report({
      type: "warning",
      message: `Pod Security "${level}" will reject pods of this chart: ${needs.reason}`,
      hint: "run the command with --pod-security privileged",
    });
  }
  return level;
}

/** After a rejected pod, a controller waits up to 1000 s to try again, unless its workload changes. */
export async function retryRejectedPods({ api, name, now, signal }: AppRun): Promise<void> {
  const body = { metadata: { annotations: { [RETRIED_ANNOTATION]: now().toISOString() } } };
  for (const kind of [...WORKLOAD_KINDS, Jobs]) {
    for (const { metadata } of await listMetadata(api, kind, { namespace: name, signal })) {
      // If this is refused, the controller tries again by itself.
      await api.call(mergePatch(objectPath(kind, metadata), body, signal));
    }
  }
}
