import { availableParallelism } from "node:os";
import { dirname, join } from "node:path";
import pMap from "p-map";
import type { RuleFinding } from "../finding.ts";
import type { UnseenObjects } from "../objects/input.ts";
import { type Manifest, manifestOf } from "../objects/manifest.ts";
import type { App } from "./app.ts";
import { WrittenApps, isApp } from "./apps.ts";
import { type Build, readDirectory } from "./build.ts";
import { BuildReport } from "./build-report.ts";
import { relaxForLegacyFlux } from "./flux.ts";
import type { KustomizationTree } from "./kustomization.ts";
import type { Kustomize } from "./kustomize.ts";
import { loadTree } from "./load-tree.ts";
import { type BuiltObject, keyOf } from "./objects.ts";
import { type Root, findRoots } from "./roots.ts";
import { type SourceFiles, isBelow } from "./source-files.ts";

const PARALLEL_BUILDS = Math.min(availableParallelism(), 8);
/** What one cluster receives from a repository, or from one app whose cluster is unknown. */
export interface Cluster {
  readonly manifests: readonly Manifest[];
  /** Objects that could not be built exactly. They count as present and are not checked. */
  readonly uncertain: readonly Manifest[];
  readonly unseen: readonly UnseenObjects[];
  readonly roots?: readonly Manifest[];
  /** The repository has apps, but none of them deploys this. */
  readonly isLeftOver?: boolean;
}

export interface Rendered {
  readonly clusters: readonly Cluster[];
  readonly diagnoses: readonly RuleFinding[];
  /** Messages about files and builds that could not be checked. */
  readonly unread: readonly string[];
  /** Whether Flux or Argo CD deploy folders of the repository. */
  readonly hasApps: boolean;
  /** Whether an app or a kustomization decides if a file is deployed. */
  readonly isGoverned: (file: string) => boolean;
}

/**
 * Builds the folders that Flux and Argo CD deploy, and the remaining top-level kustomizations.
 * @param yaml all YAML files in the given path
 */
export function render(files: SourceFiles, yaml: readonly string[], kustomize: Kustomize): Promise<Rendered> {
  return new Renderer(files, yaml, kustomize).render();
}

class Renderer {
  readonly #files: SourceFiles;
  readonly #yaml: readonly string[];
  readonly #kustomize: Kustomize;
  readonly #apps: WrittenApps;
  readonly #governed: readonly string[];

  readonly #report: BuildReport;
  readonly #taken = new Set<string>();

  constructor(files: SourceFiles, yaml: readonly string[], kustomize: Kustomize) {
    this.#files = files;
    this.#yaml = yaml;
    this.#kustomize = kustomize;
    this.#apps = new WrittenApps(files, yaml);
    this.#report = new BuildReport(files);
    this.#governed = [...new Set([...this.#apps.folders.values()].flat())];
  }

  async render(): Promise<Rendered> {
    let groups: { roots: readonly Root[]; clusters: readonly Cluster[] }[] = [];
    for (const { entry, folder } of this.#apps.nested) this.#report.addMissingPath(entry, "warning", folder);
    // A root that another root deploys belongs to that cluster.
    for (const candidates of findRoots(this.#apps.folders, this.#apps.nested)) {
      const roots = candidates.filter(
        (root) => !groups.some(({ clusters }) => this.#deploys(clusters, root)),
      );
      const clusters = await this.#buildClusters(roots);
      const others = groups.filter((group) => !group.roots.every((root) => this.#deploys(clusters, root)));
      groups = [...others, { roots, clusters }];
    }
    return {
      clusters: [...groups.flatMap(({ clusters }) => clusters), ...(await this.#buildTopmost())],
      ...this.#report.list(),
      hasApps: this.#governed.length > 0,
      isGoverned: (file) =>
        this.#taken.has(file) || this.#isBelowApp(file) || this.#isBelowKustomization(file),
    };
  }

  #deploys(clusters: readonly Cluster[], { object, isLeftOver }: Root): boolean {
    const place = this.#files.place(object.file, object.line);
    return clusters
      .filter((cluster) => isLeftOver || cluster.isLeftOver !== true)
      .some(({ manifests, uncertain }) =>
        [...manifests, ...uncertain].some(({ origin }) => origin === place),
      );
  }

  /** Follows apps from their roots, level by level, and sorts the objects by target cluster. */
  async #buildClusters(roots: readonly Root[]): Promise<readonly Cluster[]> {
    const clusters = new Map<string, { objects: Map<string, BuiltObject>; unseen: UnseenObjects[] }>();
    const clusterOf = (name: string) => {
      const cluster = clusters.get(name) ?? { objects: new Map<string, BuiltObject>(), unseen: [] };
      clusters.set(name, cluster);
      return cluster;
    };
    const built = new Set<string>();
    let level = roots.map((root) => ({ ...root, cluster: "" }));
    while (level.length > 0) {
      const jobs = level.flatMap((job) => {
        const { apps, unseen } = this.#apps.read(job.object);
        clusterOf(job.cluster).unseen.push(...unseen);
        return apps.flatMap((app) => {
          const key = `${app.name} ${app.place} ${app.path} ${app.pathField.join()}`;
          // An app may deploy itself, as after `flux bootstrap`.
          if (built.has(key)) return [];
          built.add(key);
          return [{ ...job, app, cluster: app.cluster ?? job.cluster }];
        });
      });
      const builds = await pMap(
        jobs,
        async (job) => ({
          ...job,
          ...(await this.#buildApp(job.app, job.isLeftOver)),
        }),
        { concurrency: PARALLEL_BUILDS },
      );
      level = builds.flatMap(({ object: appliedBy, cluster, isLeftOver, objects, unseen }) => {
        clusterOf(cluster).unseen.push(...unseen);
        for (const one of objects) clusterOf(cluster).objects.set(keyOf(one), { ...one, appliedBy });
        return objects.filter(isApp).map((object) => ({ object, cluster, isLeftOver }));
      });
    }
    return [...clusters.values()].map(({ objects, unseen }) => ({
      ...this.#createCluster([...objects.values()], unseen),
      roots: this.#manifests(roots.map(({ object }) => object)),
      isLeftOver: roots.every(({ isLeftOver }) => isLeftOver),
    }));
  }

  async #buildApp(app: App, isLeftOver: boolean): Promise<Omit<Build, "problems">> {
    if (app.chart !== undefined) return this.#kustomize.buildChart(app, app.chart);
    const certainty = this.#apps.here.get(app.source);
    const folder = this.#apps.findFolder(app);
    const isReported = app.suspended !== true && app.origin.isUncertain !== true;
    if (folder === undefined) {
      if (isReported && certainty !== undefined && !app.path.includes("${")) {
        this.#report.addMissingPath(app, certainty === "certain" && !isLeftOver ? "critical" : "warning");
      }
      return { objects: [], unseen: [{ source: `${app.source}, ${app.path || "."}`, origin: app.place }] };
    }
    const build =
      app.includes !== undefined && this.#files.kustomizationOf(folder) === undefined
        ? readDirectory(this.#files, folder, app.includes)
        : await this.#buildTree(loadTree(this.#files, folder, app.overlay));
    app.finish?.(build.objects);
    if (app.origin.isUncertain === true) for (const object of build.objects) object.isUncertain = true;
    if (isReported)
      this.#report.addProblems(
        relaxForLegacyFlux(app, build),
        app.name,
        isLeftOver || app.hasPlugin === true ? "warning" : "critical",
      );
    const broken = build.problems.length > 0 ? [{ source: app.name, origin: app.place }] : [];
    return { objects: build.objects, unseen: [...build.unseen, ...broken] };
  }

  #buildTree(tree: KustomizationTree): Promise<Build> {
    for (const file of tree.files) this.#taken.add(file);
    return this.#kustomize.build(tree);
  }

  /** Kustomizations that no app and no other kustomization uses. Each counts as a separate cluster. */
  #buildTopmost(): Promise<readonly Cluster[]> {
    const files = this.#files;
    const isLeftOver = this.#governed.length > 0;
    const all = this.#yaml
      .filter(
        (file) =>
          !this.#taken.has(file) && !this.#isBelowApp(file) && files.kustomizationOf(dirname(file)) === file,
      )
      .filter((file) => files.yaml(file).problems.length === 0 || !files.isTemplate(file))
      .map((file) => ({ file, tree: loadTree(files, dirname(file)) }))
      .filter(
        ({ file, tree }) => tree.root.header["kind"] !== "Component" && !files.objects(file).some(isApp),
      );
    const topmost = all.filter(
      ({ file, tree }) => !all.some((other) => other.tree.files.has(file) && !tree.files.has(other.file)),
    );
    return pMap(
      topmost,
      async ({ tree }) => {
        const build = await this.#buildTree(tree);
        const source = `kustomization ${files.show(tree.root.folder)}`;
        // A kustomization in a chart is built after Helm has written its input.
        const isInChart = files.isFile(join(tree.root.folder, "Chart.yaml"));
        this.#report.addProblems(build, source, isLeftOver || isInChart ? "warning" : "critical");
        const broken = build.problems.map(({ place }) => ({ source, origin: place }));
        return { ...this.#createCluster(build.objects, [...build.unseen, ...broken]), isLeftOver };
      },
      { concurrency: PARALLEL_BUILDS },
    );
  }

  #isBelowApp(file: string): boolean {
    return this.#governed.some((folder) => isBelow(file, folder));
  }

  #isBelowKustomization(file: string): boolean {
    for (let folder = dirname(file); folder.length >= this.#files.given.length; folder = dirname(folder)) {
      if (this.#files.kustomizationOf(folder) !== undefined) return true;
      if (folder === dirname(folder)) break;
    }
    return false;
  }

  #createCluster(objects: readonly BuiltObject[], unseen: readonly UnseenObjects[]): Cluster {
    const uncertain = this.#manifests(objects.filter(({ isUncertain }) => isUncertain === true));
    return {
      manifests: this.#manifests(objects.filter(({ isUncertain }) => isUncertain !== true)),
      uncertain,
      unseen: [
        ...unseen,
        ...uncertain.slice(0, 1).map(({ origin }) => ({ source: "a partial build", origin })),
      ],
    };
  }

  #manifests(objects: readonly BuiltObject[]): readonly Manifest[] {
    return objects.flatMap(({ body, file, line, template, listChanges, appliedBy: app }) => {
      const manifest = manifestOf(body, this.#files.place(file, line));
      const appliedBy = app && manifestOf(app.body, this.#files.place(app.file, app.line));
      return manifest === undefined ? [] : [{ ...manifest, template, appliedBy, listChanges }];
    });
  }
}
