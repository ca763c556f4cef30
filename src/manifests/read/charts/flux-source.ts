import { join, posix } from "node:path";
import { memoize } from "../../../support/memoize.ts";
import { selectMap, selectString, selectStrings } from "../objects/fields.ts";
import { type Manifest, objectName } from "../objects/manifest.ts";
import type { Fields } from "../repository/objects.ts";
import type { SourceFiles } from "../repository/source-files.ts";
import { locateChart, type ReleaseInputs } from "./inputs.ts";
import { readLocalChart, readValuesFile } from "./local-chart.ts";
import { asMapping, asText } from "../../../spec/config-tree.ts";

type Objects = readonly Manifest[];
type Source = Pick<ReleaseInputs, "chart" | "version" | "source" | "defaults" | "opaque" | "tracksRevision">;

const indexes = new WeakMap<Objects, ReadonlyMap<string, Manifest>>();
const ownSources = new WeakMap<Objects, readonly Fields[]>();

/** Follows a reference with a kind, a name, and an optional namespace. */
export function findObject(objects: Objects, reference: Fields, namespace: string): Manifest | undefined {
  const index = memoize(indexes, objects, () => new Map(objects.map((one) => [objectName(one), one])));
  return index.get(formatReference(reference, namespace));
}

export function formatReference({ kind, name, namespace }: Fields, fallback: string): string {
  return objectName({ kind: asText(kind), name: asText(name), namespace: asText(namespace) || fallback });
}

/** Where a HelmRelease gets its chart. */
export async function readFluxSource(
  release: Manifest,
  objects: Objects,
  files: SourceFiles,
): Promise<Source> {
  const { body, namespace } = release;
  const reference = selectMap(body, "spec.chartRef");
  if (!("name" in reference))
    return readChartSpec(selectMap(body, "spec.chart.spec"), namespace, objects, files);
  const found = findObject(objects, reference, namespace);
  const spec = selectMap(found?.body, "spec");
  if (found?.kind === "HelmChart") return readChartSpec(spec, found.namespace, objects, files);
  if (found?.kind !== "OCIRepository")
    return {
      chart: asText(reference["name"]),
      version: undefined,
      ...failSource(reference, namespace, found),
    };
  const { digest, semver, tag = "latest", semverFilter } = asMapping(spec["ref"]);
  const url = asText(spec["url"]).replace(/\/$/, "");
  const source = {
    url,
    name: posix.basename(url),
    version: asText(digest ?? semver ?? tag),
    isTag: digest !== undefined || semver === undefined,
    tagFilter: asText(semverFilter),
    isInsecure: spec["insecure"] === true,
  };
  return { chart: source.name, version: source.version, source };
}

async function readChartSpec(
  spec: Fields,
  namespace: string,
  objects: Objects,
  files: SourceFiles,
): Promise<Source> {
  const [chart, version] = [asText(spec["chart"]), asText(spec["version"])];
  const reference = asMapping(spec["sourceRef"]);
  const found = findObject(objects, reference, namespace);
  const repository = selectMap(found?.body, "spec");
  const valuesFiles = [...selectStrings(spec, "valuesFile"), ...selectStrings(spec, "valuesFiles")];
  const isOptional = spec["ignoreMissingValuesFiles"] === true;
  const path = join(files.root, chart);
  const isHere =
    found === undefined ? files.isFolder(path) || files.isFile(path) : isOwn(found, objects, files);
  if (reference["kind"] === "GitRepository" && isHere) {
    const source = await readLocalChart(files, path);
    return {
      chart: posix.join(chart, "."),
      version: "version" in source ? source.version : undefined,
      source,
      defaults: valuesFiles.map((file) => readValuesFile(files, join(files.root, file), isOptional)),
      tracksRevision: spec["reconcileStrategy"] === "Revision",
      opaque: "failure" in source ? [repository["url"], repository["ref"]] : undefined,
    };
  }
  const known = {
    chart,
    version: version || undefined,
    defaults: valuesFiles.map((file) => ({ file, isOptional })),
  };
  if (found?.kind !== "HelmRepository") return { ...known, ...failSource(reference, namespace, found) };
  const source = locateChart(asText(repository["url"]), chart, version);
  return { ...known, source: { ...source, isInsecure: repository["insecure"] === true } };
}

function failSource(reference: Fields, namespace: string, found: Manifest | undefined) {
  const name = formatReference(reference, namespace);
  const failure =
    found === undefined
      ? `its source, ${name}, is not in the files`
      : `its source, ${name}, is another repository or revision, which castle does not download`;
  return {
    source: { failure, isRejected: false },
    opaque: { ...selectMap(found?.body, "spec"), interval: "" },
  };
}

/** Whether a GitRepository has the same repository and revision as one that deploys these files. */
function isOwn({ name, body }: Manifest, objects: Objects, files: SourceFiles): boolean {
  if (name === "flux-system") return true;
  const own = memoize(ownSources, objects, () => objects.flatMap((one) => listOwnSpecs(one, objects, files)));
  const spec = selectMap(body, "spec");
  if (own.length === 0) return Object.keys(asMapping(spec["ref"])).every((key) => key === "branch");
  return own.some((one) => identifyRevision(one) === identifyRevision(spec));
}

function listOwnSpecs(
  { kind, name, namespace, body }: Manifest,
  objects: Objects,
  files: SourceFiles,
): readonly Fields[] {
  if (kind === "FluxInstance") return [selectMap(body, "spec.sync")];
  if (kind === "GitRepository" && name === "flux-system") return [selectMap(body, "spec")];
  const path = kind === "Kustomization" ? (selectString(body, "spec.path") ?? "") : "";
  if (/^[./]*$/.test(path) || !files.isFolder(join(files.root, path))) return [];
  const source = findObject(objects, selectMap(body, "spec.sourceRef"), namespace);
  return source?.kind === "GitRepository" ? [selectMap(source.body, "spec")] : [];
}

/** The same for a repository's SSH and HTTPS addresses. */
function identifyRevision({ url, ref }: Fields): string {
  const { commit, name, semver, tag, branch = ref } = asMapping(ref);
  const repository = asText(url)
    .toLowerCase()
    .replace(/(?:\.git)?\/?$/, "")
    .split(/[/:]/)
    .slice(-2);
  const revision = asText(commit ?? name ?? semver ?? tag ?? branch).replace(/^refs\/\w+\//, "");
  return `${repository.join("/")} ${revision.replace(/^(?:main|master)$/, "")}`;
}
