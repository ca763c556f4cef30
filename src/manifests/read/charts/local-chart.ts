import { existsSync, readdirSync, readFileSync, realpathSync, statSync } from "node:fs";
import { basename, join, relative, resolve } from "node:path";
import { memoize } from "../../../support/memoize.ts";
import { sha256 } from "../../../support/sha256.ts";
import type { Fields } from "../repository/objects.ts";
import { isBelow, type SourceFiles } from "../repository/source-files.ts";
import { globToRegExp } from "../repository/source-ignore.ts";
import { ChartBuilder } from "./archive.ts";
import {
  attempt,
  ChartError,
  type ChartFiles,
  type ChartSource,
  type LocalChart,
  locateChart,
  toFailure,
  type ValuesLayer,
} from "./inputs.ts";
import type { ChartFailure } from "./release.ts";
import { parseValues } from "./values.ts";
import { asMapping, asList, asText } from "../../../spec/config-tree.ts";

const MAX_DEPENDENCY_DEPTH = 10;
const charts = new WeakMap<SourceFiles, Map<string, Promise<LocalChart | ChartFailure>>>();

/** Reads a chart's folder or archive once, with its `file://` dependencies. */
export function readLocalChart(
  files: SourceFiles,
  path: string,
  depth = 0,
): Promise<LocalChart | ChartFailure> {
  // With the depth in the key, a chart in a cycle does not wait for itself.
  return memoize(
    memoize(charts, files, () => new Map()),
    `${depth} ${resolve(path)}`,
    () => readChart(files, path, depth).catch(toFailure),
  );
}

async function readChart(files: SourceFiles, path: string, depth: number): Promise<LocalChart> {
  if (depth > MAX_DEPENDENCY_DEPTH) throw new ChartError("the chart's dependencies form a cycle");
  const failures: ChartFailure[] = [];
  const content = await readFiles(files, resolve(path), failures);
  if (!content.has("Chart.yaml")) throw new ChartError(`${relative(files.root, path)} has no Chart.yaml`);
  const dependencies = await Promise.all(
    listMissing(content).map(async ({ repository, name, version }) =>
      repository.startsWith("file://")
        ? readLocalChart(files, resolve(path, repository.slice("file://".length)), depth + 1)
        : locateChart(repository, name, version),
    ),
  );
  dependencies.push(...failures);
  const hashes = [...content].map(([name, bytes]) => [name, sha256(bytes)]);
  const digest = sha256(JSON.stringify([hashes, dependencies.map(identifySource)]));
  return { digest, version: asText(readChartFile(content)["version"]), files: content, dependencies };
}

export function identifySource(source: ChartSource | ChartFailure): string {
  return "digest" in source ? source.digest : sha256(JSON.stringify(source));
}

export function readChartFile(chart: ChartFiles, file = "Chart.yaml"): Fields {
  return parseValues(chart.get(file)?.toString() ?? "", file);
}

export function listDependencies(chart: ChartFiles, extension = "yaml"): readonly Fields[] {
  return ["Chart", "requirements"]
    .flatMap((name) => asList(readChartFile(chart, `${name}.${extension}`)["dependencies"]))
    .map(asMapping);
}

/** The dependencies that are not in the folder charts. The lock file decides what a range means. */
function listMissing(chart: ChartFiles) {
  const present = new Set(
    [...chart.keys()]
      .filter((path) => /^charts\/[^/]+\/Chart\.yaml$/.test(path))
      .map((path) => readChartFile(chart, path)["name"]),
  );
  const locked = listDependencies(chart, "lock");
  return listDependencies(chart)
    .filter(({ name, repository }) => asText(repository) !== "" && !present.has(name))
    .map(({ name, repository, version }) => {
      const lock = isExactVersion(asText(version)) ? undefined : locked.find((one) => one["name"] === name);
      return {
        name: asText(name),
        repository: asText(repository),
        version: asText(lock?.["version"] ?? version),
      };
    });
}

export function isExactVersion(version: string): boolean {
  return /^v?\d+\.\d+\.\d+(?:[-+_][\w.+-]+)?$/.test(version);
}

/** @param failures receives the links that cannot be followed */
async function readFiles(files: SourceFiles, root: string, failures: ChartFailure[]): Promise<ChartFiles> {
  const builder = new ChartBuilder();
  assertInside(files, root);
  if (files.isFile(root)) {
    builder.reserve(statSync(root).size);
    return builder.addArchive(readFileSync(root));
  }
  const ignoreFile = join(root, ".helmignore");
  const isIgnored = parseIgnoreFile(files.isFile(ignoreFile) ? readText(files, ignoreFile) : "");
  const folders = [""];
  for (const folder of folders) {
    const entries = readdirSync(join(root, folder), { withFileTypes: true });
    for (const entry of entries.toSorted((one, other) => (one.name < other.name ? -1 : 1))) {
      const path = join(folder, entry.name);
      const file = join(root, path);
      if (isIgnored(path, files.isFolder(file))) continue;
      const failure = entry.isSymbolicLink() ? attempt(() => assertInside(files, file)) : undefined;
      if (failure !== undefined) {
        failures.push(failure);
        continue;
      }
      const stats = statSync(file);
      builder.reserve(stats.size);
      if (stats.isDirectory()) folders.push(path);
      else if (stats.isFile()) await builder.add(path, readFileSync(file));
    }
  }
  return builder.files;
}

/** In a .helmignore, `!` ignores everything that does not match. */
export function parseIgnoreFile(text: string): (path: string, isFolder: boolean) => boolean {
  const rules = [".git", ".castle", "templates/.?*", ...text.split("\n")]
    .map((line) => line.trim())
    .filter((line) => line !== "" && !line.startsWith("#"))
    .map((line) => ({ line, pattern: globToRegExp(line.replaceAll(/^!?\/?|\/$/g, "")) }));
  return (path, isFolder) =>
    rules.some(({ line, pattern }) => {
      const matches = pattern.test(/\/./.test(line) ? path : basename(path));
      return (matches && (isFolder || !line.endsWith("/"))) !== line.startsWith("!");
    });
}

/** .git and .castle can hold credentials, so they count as outside. */
function assertInside({ root }: SourceFiles, path: string): void {
  if (!isBelow(`${path}/`, root)) throw new ChartError("a path leads out of the repository");
  const name = relative(root, path);
  if (!existsSync(path)) throw new ChartError(`${name} is not in the repository`);
  if (
    /(?:^|\/)\.(?:\.|git|castle)(?:\/|$)/i.test(
      relative(realpathSync.native(root), realpathSync.native(path)),
    )
  )
    throw new ChartError(`${name} leads out of the repository`);
}

/** @throws ChartError */
export function readText(files: SourceFiles, path: string): string {
  assertInside(files, path);
  const text = files.textOrEmpty(path);
  if (text === "" && statSync(path).size > 0)
    throw new ChartError(`${relative(files.root, path)} is encrypted, too large, or not a text file`);
  return text;
}

/** An unreadable file still changes the release's key. */
export function readValuesFile(
  files: SourceFiles,
  path: string,
  isOptional = false,
): ValuesLayer | ChartFailure {
  if (isOptional && !files.isFile(path)) return { values: {} };
  const layer = attempt(() => ({ values: parseValues(readText(files, path), relative(files.root, path)) }));
  if ("values" in layer) return layer;
  const digest = attempt(() => {
    assertInside(files, path);
    new ChartBuilder().reserve(statSync(path).size);
    return files.isFile(path) ? sha256(readFileSync(path)) : "";
  });
  return Object.assign(layer, { digest });
}
