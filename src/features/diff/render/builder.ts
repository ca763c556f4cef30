import { dirname, join, relative } from "node:path";
import type { Charts, Release } from "../../../manifests/read/charts/release.ts";
import { selectString } from "../../../manifests/read/objects/fields.ts";
import type { UnseenObjects } from "../../../manifests/read/objects/input.ts";
import type { App } from "../../../manifests/read/repository/app.ts";
import { isApp, WrittenApps } from "../../../manifests/read/repository/apps.ts";
import { type Build, readDirectory } from "../../../manifests/read/repository/build.ts";
import { buildWithoutProgram } from "../../../manifests/read/repository/fallback.ts";
import {
  type Entry,
  isResource,
  type Kustomization,
  type KustomizationTree,
  listEntries,
} from "../../../manifests/read/repository/kustomization.ts";
import { Kustomize } from "../../../manifests/read/repository/kustomize.ts";
import type { KustomizeProgram } from "../../../manifests/read/repository/kustomize-program.ts";
import { loadTree } from "../../../manifests/read/repository/load-tree.ts";
import { type BuiltObject, copyFields } from "../../../manifests/read/repository/objects.ts";
import type { SourceFiles } from "../../../manifests/read/repository/source-files.ts";
import { toManifest } from "./applied.ts";
import { EMPTY_OUTPUT, locateFile, type Output, SECRETS_ONLY } from "./rendered.ts";
import { asMapping } from "../../../spec/config-tree.ts";

export interface RenderTools {
  readonly kustomize: KustomizeProgram;
  readonly charts: Charts;
}

/** A folder or a chart whose inputs are known, and that is not rendered yet. */
export interface Plan {
  /** Its inputs as text, which is equal in both trees if it renders to the same objects. */
  readonly inputs: string;
  readonly files: readonly string[];
  readonly releases: readonly Release[];
  /** @param isNeeded false allows a draft, which starts no program */
  render(isNeeded: boolean, isUpgrade: boolean): Promise<Output>;
}

/** Fields that the fallback builds exactly as kustomize does. */
const PLAIN_FIELD = /^(?:resources|bases|namespace)$/;
/** Fields that cannot harm the objects of an omitted entry. */
const ADDING_FIELD =
  /^(?:resources|bases|components|replicas|commonAnnotations|generatorOptions|\w+Generator)$/;
const OWNER_KIND = /^kind: *["']?(?:Application|ApplicationSet|Kustomization|HelmRelease)\b/m;

/** Builds the folders and charts of one tree. */
export class Builder {
  readonly files: SourceFiles;
  readonly apps: WrittenApps;
  readonly charts: Charts;
  readonly #kustomize: Kustomize;
  readonly #changed: ReadonlySet<string>;
  readonly #parentCharts = new Map<string, boolean>();

  constructor(files: SourceFiles, changed: readonly string[], { kustomize, charts }: RenderTools) {
    this.files = files;
    this.apps = new WrittenApps(
      files,
      files.paths().filter((file) => /\.ya?ml$/i.test(file)),
    );
    this.charts = charts;
    this.#kustomize = new Kustomize(files, kustomize, { charts });
    this.#changed = new Set(changed.map((path) => join(files.root, path)));
  }

  /** @param isHere its source is this repository, in either tree */
  async planApp(app: App, isHere: boolean): Promise<Plan> {
    const { files } = this;
    const { chart, includes } = app;
    if (chart !== undefined && app.hasPlugin !== true)
      return this.planRelease(await this.charts.describe(chart.use, files), app.origin);
    const folder = this.apps.findFolder({ ...app, chart: undefined });
    if (app.problem !== undefined) return planOmission(app.problem.message, "", [app.problem]);
    if (folder === undefined)
      return planMissing(app, isHere && !files.isInSubmodule(join(files.root, app.path)));
    if (chart !== undefined)
      return this.#planUnknown(files.filesBelow(folder), "castle does not run Argo CD's plugins");
    if (includes === undefined || files.kustomizationOf(folder) !== undefined)
      return this.#planTree(app, loadTree(files, folder, app.overlay));
    const below = files.filesBelow(folder);
    if (below.some((file) => file.endsWith(".jsonnet") && includes(relative(folder, file).slice(0, -3))))
      return this.#planUnknown(below, "castle does not evaluate Jsonnet");
    const found = below.filter((file) => includes(relative(folder, file)));
    const inputs = this.#readInputs(found);
    return {
      inputs,
      files: found,
      releases: [],
      render: async () => this.#finish(app, readDirectory(files, folder, includes), () => inputs),
    };
  }

  /** @param hidden the values that only the cluster can read, as the repository has them */
  planRelease(release: Release, { body, file, line }: BuiltObject, hidden = release.hidden ?? ""): Plan {
    const render = async (isNeeded: boolean, isUpgrade: boolean): Promise<Output> => {
      if (!isNeeded && !this.#createsOwners(release)) return { ...EMPTY_OUTPUT, isDraft: true };
      const chart = await this.charts.render(release, isUpgrade);
      const name = `chart ${[release.chart, release.version].filter(Boolean).join(" ")}`;
      if ("failure" in chart) {
        const reason = `${name}: ${chart.failure}`;
        const problems = chart.isRejected ? [{ place: this.files.place(file, line), message: reason }] : [];
        return { ...EMPTY_OUTPUT, omissions: [{ reason, key: release.key }], problems };
      }
      // Argo CD prunes the folder crds like everything else.
      const objects = body["kind"] === "HelmRelease" ? chart.objects : [...chart.crds, ...chart.objects];
      return {
        ...EMPTY_OUTPUT,
        built: objects.map((one) => ({ body: copyFields(one), file, line, formerly: [] })),
        omissions: chart.lacksValues
          ? [
              {
                reason: `${name}: only the cluster can read some of its values`,
                key: hidden || SECRETS_ONLY,
                lacksValues: true,
              },
            ]
          : [],
        doubts: chart.doubts,
        hooks: chart.hooks.flatMap((hook) => toManifest({ body: hook }, this.files.place(file, line)) ?? []),
        chartName: chart.chartName,
      };
    };
    return { inputs: release.key + hidden, files: [], releases: [release], render };
  }

  /** Such a chart is always rendered, because a change to any folder may affect one of its apps. */
  #createsOwners({ chart }: Release): boolean {
    const { files } = this;
    const folder = join(files.root, chart);
    const found =
      this.#parentCharts.get(chart) ??
      (/argocd-apps|flux2-sync/.test(chart) ||
        (files.isFile(join(folder, "Chart.yaml")) && createsOwners(files, folder)));
    this.#parentCharts.set(chart, found);
    return found;
  }

  async #planTree(app: App, tree: KustomizationTree): Promise<Plan> {
    const { files } = this;
    const entries = listEntries(tree.root);
    const releases = await Promise.all(tree.charts.map(({ use }) => this.charts.describe(use, files)));
    const inputs = [
      this.#readInputs([...tree.files]),
      ...releases.map(({ key }) => key),
      ...tree.unseen.map(({ source }) => source),
    ].join("\n");
    const findKey = (unseen?: UnseenObjects) => {
      if (unseen === undefined) return inputs;
      if (/^(?:encrypted|plugin ksops)/.test(unseen.source) || unseen.isGeneratorInput === true)
        return SECRETS_ONLY;
      if (unseen.source.startsWith("plugin")) return inputs;
      const folder = dirname(locateFile(files, unseen.origin));
      const steps = (listReaching(tree.root, folder) ?? entries).filter(
        ({ field }) => !ADDING_FIELD.test(field),
      );
      const release = releases[tree.charts.findIndex((chart) => chart.unseen.origin === unseen.origin)];
      const values = steps.map(({ field, value, files: read }) => [
        field,
        read.reduce((text, file) => text.replaceAll(file, ""), JSON.stringify(value)),
        this.#readInputs(read),
      ]);
      return JSON.stringify([unseen.source, release?.key, values]);
    };
    const render = async (isNeeded: boolean) => {
      if (!isNeeded && !releases.some((release) => this.#createsOwners(release))) {
        const draft = buildWithoutProgram(files, tree);
        const isPlain = entries.every(({ field }) => PLAIN_FIELD.test(field));
        if (isPlain || !draft.objects.some((object) => object.isUncertain === true || isApp(object))) {
          const unseen = tree.unseen.filter((one) => !tree.charts.some((chart) => chart.unseen === one));
          return {
            ...this.#finish(
              app,
              { objects: draft.objects, problems: [...tree.problems, ...draft.problems], unseen },
              findKey,
            ),
            isDraft: true,
          };
        }
      }
      return this.#finish(app, await this.#kustomize.build(tree), findKey);
    };
    return { inputs, files: [...tree.files], releases, render };
  }

  #planUnknown(files: readonly string[], reason: string): Plan {
    return { ...planOmission(reason, this.#readInputs(files)), files };
  }

  /** @param findKey returns what an omitted entry, or the whole build, depends on */
  #finish(
    app: App,
    { objects, problems: all, unseen }: Build,
    findKey: (unseen?: UnseenObjects) => string,
  ): Output {
    app.finish?.(objects);
    const problems = all.filter(({ isTolerated }) => isTolerated !== true);
    const doubts = this.#kustomize.usedFallback
      ? ["the build is approximated: install kustomize or kubectl"]
      : [];
    const reasons = [
      ...problems.map(({ place, message }) => `${place}: ${message}`),
      ...(objects.some(({ isUncertain }) => isUncertain) ? doubts : []),
      ...(app.hasPlugin === true ? ["castle does not run Argo CD's plugins"] : []),
      ...(app.origin.isUncertain === true && app.generated
        ? ["castle cannot evaluate an expression in its template"]
        : []),
    ];
    const omissions = [
      ...reasons.map((reason) => ({ reason, key: findKey() })),
      ...unseen
        .filter(({ source }) => !source.startsWith("a broken entry"))
        .map((one) => ({
          reason:
            one.reason === undefined ? `castle leaves out the ${one.source}` : `${one.source}: ${one.reason}`,
          key: findKey(one),
          isUnseen: true,
          namespace: one.namespace ?? findNamespace(this.files, one),
        })),
    ];
    return {
      built: objects,
      omissions,
      problems: problems.filter(({ unread }) => unread !== true),
      doubts,
      isDraft: false,
    };
  }

  /** A changed file that is not text differs by its absolute path. */
  #readInputs(files: readonly string[]): string {
    return files
      .map((file) => this.files.textOrEmpty(file) || (this.#changed.has(file) ? file : ""))
      .join("\0");
  }
}

/**
 * The entries that can change the objects of the kustomization in `folder`: all but those of the bases beside it.
 * Undefined if the tree lacks that kustomization.
 */
function listReaching(kustomization: Kustomization, folder: string): readonly Entry[] | undefined {
  let isFound = kustomization.folder === folder;
  const entries = kustomization.entries.flatMap((entry) => {
    if (entry.child === undefined) return entry;
    const inner = listReaching(entry.child, folder);
    isFound ||= inner !== undefined;
    return isResource(entry) ? (inner ?? []) : [entry, ...listEntries(entry.child)];
  });
  return isFound ? entries : undefined;
}

function planMissing({ source, path, place, origin }: App, isHere: boolean): Plan {
  const isProblem = isHere && !/\$\{|\{\{/.test(path);
  const reason = isProblem
    ? `its path ${path} is not in the repository`
    : `its path ${path || "."} is in another source, ${source.replace(/\/\/[^/]*@/, "//")}`;
  const {
    interval: _interval,
    timeout: _timeout,
    dependsOn: _dependsOn,
    syncPolicy: _policy,
    ...spec
  } = asMapping(origin.body["spec"]);

  const problems = isProblem
    ? [{ place, message: reason, fix: "correct the path, or restore the folder", missing: path }]
    : [];
  return planOmission(reason, JSON.stringify(spec), problems);
}

export function planOmission(reason: string, inputs: string, problems: Output["problems"] = []): Plan {
  const output = { ...EMPTY_OUTPUT, omissions: [{ reason, key: inputs }], problems };
  return { inputs, files: [], releases: [], render: async () => output };
}

/** @param folder a chart, or its templates */
export function createsOwners(files: SourceFiles, folder: string): boolean {
  return (
    files.isFolder(folder) &&
    files.filesBelow(folder).some((file) => OWNER_KIND.test(files.textOrEmpty(file)))
  );
}

/** The `namespace` of the kustomization with an omitted entry. */
function findNamespace(files: SourceFiles, { origin }: UnseenObjects): string | undefined {
  return selectString(files.objects(locateFile(files, origin))[0]?.body, "namespace");
}
