import { existsSync } from "node:fs";
import { basename, dirname, extname, join, resolve } from "node:path";
import { APPS } from "../../platform/app-names.ts";
import type { Charts } from "../charts/release.ts";
import { listChartReleases } from "../objects/chart-releases.ts";
import { parseHeredocs } from "../objects/heredoc.ts";
import type { ManifestInput } from "../objects/input.ts";
import {
  type LooseDocument,
  type Manifest,
  type ReadYaml,
  manifestsOf,
  readYaml,
} from "../objects/manifest.ts";
import type { KustomizeProgram } from "./kustomize-program.ts";
import { Kustomize } from "./kustomize.ts";
import { ChartReader, describeFailures } from "./read-charts.ts";
import { type Cluster, render } from "./repository.ts";
import { SourceFiles } from "./source-files.ts";
import type { RuleFinding } from "../finding.ts";

const FALLBACK_NOTE =
  "no usable kustomize or kubectl was found, so castle approximated the builds; install either for a complete check";

/** The contents of a file, a folder of manifests, or a repository. */
export interface ReadPath {
  /** One for each cluster, and for each app whose cluster is unknown. */
  readonly charts: readonly ManifestInput[];
  /** Build errors. */
  readonly diagnoses: readonly RuleFinding[];
  /** Messages about files that cannot be read or built, with FILE:LINE. */
  readonly unread: readonly string[];
  /** Messages about what was not checked. */
  readonly unseen: readonly string[];
}

/** Without a program, kustomizations are built by the fallback. Without `helm`, no chart is rendered. */
export async function readPath(
  path: string,
  cwd: string,
  program?: KustomizeProgram,
  helm?: Charts,
): Promise<ReadPath> {
  const files = new SourceFiles(path, cwd);
  const all = files.paths().filter((file) => readerOf(file) !== undefined);
  const yaml = all.filter((file) => readerOf(file) === "yaml");
  const reader = helm && new ChartReader(files, program, helm);
  const kustomize = reader ?? new Kustomize(files, program);
  const { clusters, diagnoses, unread: needed, isGoverned, hasApps } = await render(files, yaml, kustomize);
  const plain: { manifests: Manifest[]; others: LooseDocument[] } = { manifests: [], others: [] };
  const unread = [...needed];
  if (all.length === 0 && !existsSync(resolve(cwd, path))) unread.push(`${path} does not exist`);
  const unseen: string[] = [];
  for (const file of all) {
    const governed = isGoverned(file);
    const { manifests, others, problems } =
      readerOf(file) === "yaml"
        ? manifestsOf(files.yaml(file, "kubectl"), files.show(file))
        : readEmbedded(files, file);
    if (!governed) plain.manifests.push(...manifests);
    plain.others.push(...others);
    const [problem] = governed && !files.isTemplate(file) ? [] : problems;
    if (problem === undefined) continue;
    const place = files.place(file, problem.line);
    if (files.isTemplate(file)) unseen.push(`${place} is a template and was not checked`);
    else if (/encrypted/.test(problem.reason)) unseen.push(`${files.show(file)}: ${problem.reason}`);
    else unread.push(`${place} cannot be read: ${problem.reason}`);
  }
  const beside = { manifests: plain.manifests, uncertain: [], unseen: [], isLeftOver: hasApps };
  const built: readonly Cluster[] = [...clusters, beside].filter(
    ({ manifests, unseen: named }) => manifests.length + named.length > 0,
  );
  const parts = await Promise.all(built.map(async (part) => reader?.addReleases(part, built) ?? part));
  let patches: readonly string[] | undefined;
  const listPatches = () => (patches ??= collectPatches(files));
  const charts = parts.map(
    (part): ManifestInput => ({
      ...part,
      others: [],
      repository: { isWhole: files.given === files.root, documents: plain.others, listPatches },
      elsewhere: parts.flatMap((other) =>
        other === part ? other.uncertain : other.manifests.concat(other.uncertain),
      ),
    }),
  );
  unseen.push(
    ...describeFailures(parts),
    ...describeUnchecked(clusters, countCharts(files, yaml, charts, reader?.names)),
    ...(program?.notes ?? []),
  );
  if (kustomize.usedFallback) unseen.push(FALLBACK_NOTE);
  return {
    charts: plain.others.length === 0 ? charts : [...charts, { manifests: [], others: plain.others }],
    diagnoses: [...diagnoses, ...parts.flatMap((part) => reader?.diagnose(part) ?? [])],
    unread,
    unseen: [...new Set(unseen)],
  };
}

/** For each file with patches: its text from that field on, and the files that it refers to. */
function collectPatches(files: SourceFiles): readonly string[] {
  try {
    return files.paths(files.root).flatMap((file) => {
      const text = readerOf(file) === "yaml" ? files.textOrEmpty(file) : "";
      return (text.match(/^ *patches\w*:.*(?:\r?\n(?!---).*)*/gm) ?? []).map((patches) =>
        patches.replaceAll(/[\w./-]{1,255}\.(?:ya?ml|json)\b/g, (path) =>
          files.textOrEmpty(resolve(dirname(file), path)),
        ),
      );
    });
  } catch {
    // An unreadable folder outside the given path must not fail the check.
    return [];
  }
}

/** Counts each installation that Helm did not try, and each chart in the files that no manifest is known to install. */
function countCharts(
  files: SourceFiles,
  yaml: readonly string[],
  inputs: readonly ManifestInput[],
  names: Iterable<string> = [],
): number {
  const releases = inputs.flatMap(listChartReleases).filter(({ manifest }) => manifest?.name !== APPS);
  const installed = [...names, ...releases.map(({ chart }) => chart)].map((chart) =>
    join("/", chart, "Chart.yaml"),
  );
  const local = yaml.filter((file) => {
    if (basename(file) !== "Chart.yaml" || installed.some((path) => file.endsWith(path))) return false;
    const isSubchart =
      files.isFile(join(file, "../../../Chart.yaml")) && basename(join(file, "../..")) === "charts";
    const chart = files.objects(file)[0]?.body;
    return !isSubchart && chart?.["type"] !== "library" && chart?.["name"] !== APPS;
  });
  const tried = new Set(
    inputs.flatMap(({ unseen = [] }) =>
      unseen.filter((one) => one.isRendered ?? one.reason).map(({ origin }) => origin),
    ),
  );
  const untried = releases.filter(({ origin }) => !tried.has(origin));
  return (
    new Set(untried.map(({ chart, object, origin }) => `${chart} ${object} ${origin}`)).size + local.length
  );
}

function describeUnchecked(clusters: readonly Cluster[], charts: number): readonly string[] {
  const [first, ...more] = new Set(
    clusters.flatMap(({ uncertain }) => uncertain.map(({ origin }) => origin)),
  );
  const objects = more.length === 0 ? "this object was" : `this object and ${more.length} more were`;
  return [
    ...clusters
      .flatMap(({ unseen }) => unseen)
      .filter(({ source }) => /^(?:remote|plugin|generator|encrypted) /.test(source))
      .map(({ source, origin }) => `${origin}: ${source} was not checked`),
    ...(first === undefined ? [] : [`${first}: ${objects} not checked, because a build step was skipped`]),
    ...(charts === 0 ? [] : [`${charts} Helm chart${charts === 1 ? " was" : "s were"} not checked`]),
  ];
}

type Reader = "yaml" | "enclosed";

function readerOf(file: string): Reader | undefined {
  const extension = extname(file).toLowerCase();
  if (extension === ".yaml" || extension === ".yml" || basename(file) === "Kustomization") return "yaml";
  return extension === ".tf" || extension === ".sh" ? "enclosed" : undefined;
}

/** Most heredocs are not YAML, so syntax errors are ignored. */
function readEmbedded(files: SourceFiles, file: string): ReadYaml {
  const found = parseHeredocs(files.textOrEmpty(file)).map((one) =>
    readYaml(one.text, files.show(file), one.line),
  );
  return {
    manifests: found.flatMap(({ manifests }) => manifests),
    others: found.flatMap(({ others }) => others),
    problems: [],
  };
}
