import { resolve } from "node:path";
import { selectStrings } from "../objects/fields.ts";
import type { SourceFiles } from "../repository/source-files.ts";
import { locateChart, type ReleaseInputs } from "./inputs.ts";
import { readLocalChart, readValuesFile } from "./local-chart.ts";
import type { ChartUse } from "./release.ts";
import { asMapping, asText } from "../../../spec/config-tree.ts";

type Use = Extract<ChartUse, { kind: "kustomize" }>;

/** Reads an item of `helmCharts` as kustomize does. */
export async function readKustomizeRelease(use: Use, files: SourceFiles): Promise<ReleaseInputs> {
  const { entry, globals, folder } = use;
  const [chart, repository, version] = [
    asText(entry["name"]),
    asText(entry["repo"]),
    asText(entry["version"]),
  ];
  const home = asText(globals["chartHome"]) || "charts";
  const path = resolve(folder, home, repository && version && `${chart}-${version}`, chart);
  const source =
    repository === "" || files.isFolder(path)
      ? await readLocalChart(files, path)
      : locateChart(repository, chart, version || (entry["devel"] === true ? ">0.0.0-0" : ""));
  const namespace = asText(entry["namespace"]) || "default";
  const layers = readLayers(use, files);
  return {
    name: asText(entry["releaseName"]) || asText(entry["nameTemplate"]) || "release-name",
    namespace,
    storageNamespace: namespace,
    chart,
    version: "version" in source ? source.version : undefined,
    secrets: [],
    source,
    layers,
    opaque: layers.some((one) => "failure" in one) ? entry : undefined,
    skipsCrds: entry["includeCRDs"] !== true,
    skipsHooks: entry["skipHooks"] === true,
    skipsNamespace: true,
    kubernetesVersion: asText(entry["kubeVersion"]),
    apiVersions: selectStrings(entry, "apiVersions"),
  };
}

function readLayers({ entry, folder }: Use, files: SourceFiles): ReleaseInputs["layers"] {
  const read = (field: string) =>
    selectStrings(entry, field).map((file) =>
      file.includes("://")
        ? { failure: "castle does not download values files", isRejected: false }
        : readValuesFile(files, resolve(folder, file)),
    );
  const [base, more] = [read("valuesFile"), read("additionalValuesFiles")];
  const inline = { values: asMapping(entry["valuesInline"]) };
  const mode = Object.keys(inline.values).length === 0 ? "override" : entry["valuesMerge"];
  if (mode === "merge") return [inline, base[0] ?? { file: "values.yaml", isOptional: true }, ...more];
  return [...(mode === "replace" ? [] : base), inline, ...more];
}
