import { selectString, selectValues } from "./fields.ts";
import type { ManifestInput } from "./input.ts";
import { type Manifest, objectName } from "./manifest.ts";

/** A Helm chart that the files install. */
export interface ChartRelease {
  /** The chart's name, or its path in a repository. */
  readonly chart: string;
  readonly namespace: string | undefined;
  readonly object: string;
  /** FILE:LINE */
  readonly origin: string;
  /** Undefined if a kustomization or a generated Application installs the chart. */
  readonly manifest?: Manifest;
  /** The values that are written in the manifest as YAML. */
  readonly values?: unknown;
}

export function listChartReleases({
  manifests,
  elsewhere = [],
  unseen = [],
}: ManifestInput): readonly ChartRelease[] {
  const sources = [...manifests, ...elsewhere].filter(({ kind }) =>
    /^(?:OCIRepository|HelmChart)$/.test(kind),
  );
  const written = manifests.flatMap((manifest) =>
    readCharts(manifest, sources).map((one) => ({
      ...one,
      manifest,
      object: objectName(manifest),
      origin: manifest.origin,
    })),
  );
  const others = unseen.flatMap(({ source, namespace, origin }) => {
    const chart = /^Helm chart (.+)/.exec(source)?.[1];
    const isWritten = written.some(
      (one) => one.origin === origin && (one.chart === chart || one.manifest.kind === "HelmRelease"),
    );
    if (chart === undefined || isWritten) return [];
    return [{ chart, namespace, object: source, origin }];
  });
  return [...written, ...others];
}

function readCharts(
  { apiVersion, kind, name, namespace, body }: Manifest,
  sources: readonly Manifest[],
): readonly Pick<ChartRelease, "chart" | "namespace" | "values">[] {
  if (kind === "Application") {
    return ["spec.source", "spec.sources"]
      .flatMap((path) => selectValues(body, path))
      .flatMap((source) => {
        const chart = selectString(source, "chart");
        const values = selectValues(source, "helm.valuesObject");
        return chart === undefined
          ? []
          : [{ chart, namespace: selectString(body, "spec.destination.namespace"), values }];
      });
  }
  if (kind !== "HelmRelease" && !(kind === "HelmChart" && apiVersion.startsWith("helm.cattle.io/")))
    return [];
  const source = sources.find(
    (one) =>
      one.kind === selectString(body, "spec.chartRef.kind") &&
      one.name === selectString(body, "spec.chartRef.name") &&
      one.namespace === (selectString(body, "spec.chartRef.namespace") ?? namespace),
  );
  const chart =
    selectString(body, "spec.chart.spec.chart") ??
    selectString([body, source?.body], "spec.chart") ??
    selectString(source?.body, "spec.url") ??
    name;
  const target = selectString(body, "spec.targetNamespace") ?? selectString(body, "metadata.namespace");
  return [{ chart, namespace: target, values: selectValues(body, "spec.values") }];
}
