import { dirname, join, relative } from "node:path";
import type { Diagnosis, UnseenObjects } from "../disease.ts";
import { type Manifest, itemsOf, manifestOf } from "../manifests/manifest.ts";
import { openCommand } from "../remedy.ts";
import type { App } from "./app.ts";
import { isFoldersRelease, listFolderApps } from "./app-folders.ts";
import { argoApps, isArgoApp } from "./argo.ts";
import { type FindValues, fluxApp, isFluxApp } from "./flux.ts";
import type { Build } from "./build.ts";
import { Kustomize } from "./kustomize.ts";
import { nearest } from "./nearest.ts";
import { type BuiltObject, isFields, nameOf, namespaceOf, textOf } from "./objects.ts";
import type { SourceFiles } from "./source-files.ts";
import { findOwnSources } from "./sources.ts";

/** What one cluster gets of a repository, or one app whose cluster is unknown. */
export interface Cluster {
  readonly manifests: readonly Manifest[];
  readonly unseen: readonly UnseenObjects[];
  readonly roots?: readonly Manifest[];
  /** No app brings it, in a repository that has some. */
  readonly isLeftOver?: boolean;
}

export interface Rendered {
  readonly clusters: readonly Cluster[];
  readonly diagnoses: readonly Diagnosis[];
  /** Files that a build needs and that cannot be read, as sentences. */
  readonly unread: readonly string[];
  /** Whether Flux or Argo CD bring folders of it. */
  readonly hasApps: boolean;
  /** Whether a file belongs to an app, taken or left out by it. */
  readonly isGoverned: (file: string) => boolean;
}

/**
 * What clusters would get: the folders that Flux and Argo CD bring, app by app as far as they lead to each other, and
 * the topmost kustomizations beside them.
 * @param yaml all YAML files that were given
 */
export function render(files: SourceFiles, yaml: readonly string[]): Rendered {
  return new Renderer(files, yaml).render();
}

class Renderer {
  readonly #files: SourceFiles;
  readonly #yaml: readonly string[];
  readonly #kustomize: Kustomize;
  readonly #objects: readonly BuiltObject[];
  readonly #here: ReadonlyMap<string, "certain" | "likely">;
  readonly #diagnoses = new Map<string, Diagnosis>();
  readonly #taken = new Set<string>();
  readonly #unread = new Set<string>();
  readonly #governed = new Set<string>();
  /** Apps that no other brings, in a repository where apps bring others: old ones, or ones for later. */
  readonly #leftOver = new Set<BuiltObject>();

  constructor(files: SourceFiles, yaml: readonly string[]) {
    this.#files = files;
    this.#yaml = yaml;
    this.#kustomize = new Kustomize(files);
    this.#objects = yaml.flatMap((file) =>
      BRINGS.test(contentOf(files, file)) ? objectsOf(files, file) : [],
    );
    const apps = this.#objects.flatMap((object) => this.#appsOf(object).apps);
    this.#here = findOwnSources(files, apps);
  }

  render(): Rendered {
    const roots = this.#roots();
    const clusters = groupRoots(roots).flatMap((group) => this.#clusters(group));
    clusters.push(...this.#topmost());
    return {
      clusters,
      diagnoses: [...this.#diagnoses.values()],
      unread: [...this.#unread],
      hasApps: this.#governed.size > 0,
      isGoverned: (file) =>
        this.#kustomize.taken.has(file) ||
        this.#taken.has(file) ||
        this.#isBelowApp(file) ||
        this.#isBelowKustomization(file),
    };
  }

  #appsOf(object: BuiltObject): { apps: readonly App[]; unseen: readonly UnseenObjects[] } {
    const place = this.#files.place(object.file, object.line);
    if (isArgoApp(object)) return argoApps(object, place, this.#files);
    if (isFoldersRelease(object)) return { apps: listFolderApps(object, place, this.#files), unseen: [] };
    const app = isFluxApp(object) ? fluxApp(object, place, this.#findValues) : undefined;
    return { apps: app === undefined ? [] : [app], unseen: [] };
  }

  /** Where several clusters have values of one name, the nearest count. */
  readonly #findValues: FindValues = (kind, name, near) => {
    const found = this.#objects
      .filter((object) => object.body["kind"] === kind && nameOf(object) === name)
      .toSorted((one, other) => relative(near, one.file).length - relative(near, other.file).length)[0];
    if (found === undefined || found.body["sops"] !== undefined) return undefined;
    const { data, stringData } = found.body;
    const plain = kind === "Secret" ? {} : data;
    return { ...(isFields(plain) ? plain : {}), ...(isFields(stringData) ? stringData : {}) };
  };

  /**
   * The apps that no other app brings. An app that lies in another one's folder and is not brought by it is switched
   * off.
   */
  #roots(): readonly BuiltObject[] {
    const all = this.#objects.filter(isApp);
    const folders = all.map((object) =>
      this.#appsOf(object).apps.flatMap((app) => this.#folderOf(app) ?? []),
    );
    for (const folder of folders.flat()) this.#governed.add(folder);
    const bringsNone = (own: readonly string[]) =>
      !all.some(({ file }) => own.some((folder) => isBelow(file, folder)));
    const roots = all.filter((object, index) =>
      folders.every((one, at) => at === index || !one.some((folder) => isBelow(object.file, folder))),
    );
    if (!folders.every(bringsNone)) {
      for (const root of roots) {
        if (bringsNone(folders[all.indexOf(root)] ?? [])) this.#leftOver.add(root);
      }
    }
    return roots.length > 0 ? roots : all;
  }

  #folderOf({ source, path }: App): string | undefined {
    if (!this.#here.has(source)) return undefined;
    const folder = join(this.#files.root, path);
    return this.#files.isFolder(folder) ? folder : undefined;
  }

  /** What is brought from some roots on, by the cluster that it goes to. */
  #clusters(roots: readonly BuiltObject[]): readonly Cluster[] {
    const clusters = new Map<string, { objects: Map<string, BuiltObject>; unseen: UnseenObjects[] }>();
    const clusterOf = (name: string) => {
      const cluster = clusters.get(name) ?? { objects: new Map<string, BuiltObject>(), unseen: [] };
      clusters.set(name, cluster);
      return cluster;
    };
    const queue = roots.map((object) => ({ object, cluster: "" }));
    const built = new Set<string>();
    for (const { object, cluster } of queue) {
      const { apps, unseen } = this.#appsOf(object);
      clusterOf(cluster).unseen.push(...unseen);
      for (const app of apps) {
        // One that brings itself, as `flux bootstrap` writes it.
        const key = `${app.name} ${app.place} ${app.path}`;
        if (built.has(key)) continue;
        built.add(key);
        const target = app.cluster ?? cluster;
        const build = this.#build(app);
        clusterOf(target).unseen.push(...build.unseen);
        for (const one of build.objects) {
          clusterOf(target).objects.set(keyOf(one), { ...one, appliedBy: object });
          if (isApp(one)) queue.push({ object: one, cluster: target });
        }
      }
    }
    const isLeftOver = roots.every((root) => this.#leftOver.has(root));
    return [...clusters.values()].map(({ objects, unseen }) => ({
      manifests: this.#manifests([...objects.values()]),
      roots: this.#manifests(roots),
      unseen,
      isLeftOver,
    }));
  }

  #build(app: App): Pick<Build, "objects" | "unseen"> {
    const certainty = this.#here.get(app.source);
    const folder = join(this.#files.root, app.path);
    if (certainty === undefined || app.path.includes("${")) {
      return { objects: [], unseen: [{ source: `${app.source}, ${app.path || "."}`, origin: app.place }] };
    }
    if (!this.#files.isFolder(folder)) {
      if (app.suspended !== true) this.#reportPath(app, folder, certainty);
      return { objects: [], unseen: [{ source: app.path, origin: app.place }] };
    }
    const build =
      app.style === "directory" && this.#files.kustomizationOf(folder) === undefined
        ? this.#kustomize.buildFiles(this.#directory(folder, app))
        : this.#kustomize.build(folder, app.overlay);
    app.finish?.(build.objects);
    const severity = this.#leftOver.has(app.origin) ? "warning" : "critical";
    if (app.suspended !== true) this.#reportFaults(build, app.name, severity);
    const broken = build.faults.length > 0 ? [{ source: app.name, origin: app.place }] : [];
    return { objects: build.objects, unseen: [...build.unseen, ...broken] };
  }

  #directory(folder: string, { takes }: App): readonly string[] {
    return this.#files.filesBelow(folder).filter((file) => takes?.(relative(folder, file)) === true);
  }

  #reportPath(app: App, folder: string, certainty: "certain" | "likely"): void {
    const near = nearest(this.#files, folder);
    const { file, line } = app.origin;
    const documents = this.#files.yaml(file).documents;
    const place = this.#files.placeOf(
      file,
      app.pathField,
      documents.findIndex((one) => one.line === line),
    );
    this.#report({
      severity: certainty === "certain" && !this.#leftOver.has(app.origin) ? "critical" : "warning",
      object: app.name,
      message: `its path ${app.path} is not in the repository: nothing of it reaches the cluster`,
      evidence: [`${place}: path ${app.path}`, `there is no folder ${this.#files.show(folder)}`],
      fix:
        near === undefined
          ? "name a folder of the repository"
          : `name ./${relative(this.#files.root, near)}, which is there`,
      place,
    });
  }

  #reportFaults({ faults }: Build, name: string, severity: Diagnosis["severity"]): void {
    for (const { place, message, fix, unread } of faults) {
      if (unread === true) {
        this.#unread.add(`${place} ${message}`);
        continue;
      }
      this.#report({
        severity,
        object: place.replace(/:\d+$/, ""),
        message,
        evidence: [`${place}: ${name} stops here, and nothing of it reaches the cluster`],
        ...(fix === undefined ? {} : { fix }),
        place,
      });
    }
  }

  #report({ place, ...found }: Omit<Diagnosis, "disease"> & { readonly place: string }): void {
    const key = `${place} ${found.message}`;
    if (this.#diagnoses.has(key)) return;
    this.#diagnoses.set(key, { disease: "kustomize-build", ...found, command: openCommand(place) });
  }

  /** Kustomizations that no other names and no app has in its folder: each may be a cluster of its own. */
  #topmost(): readonly Cluster[] {
    const isLeftOver = this.#governed.size > 0;
    const all = this.#yaml.filter(
      (file) =>
        /\/kustomization\.ya?ml$/.test(file) &&
        !this.#isBelowApp(file) &&
        !(this.#files.yaml(file).faults.length > 0 && this.#files.isTemplate(file)),
    );
    const folders = all.filter((file) => !this.#isPart(file)).map((file) => dirname(file));
    const built = folders.map((folder) => {
      const named = new Kustomize(this.#files);
      return { folder, build: named.build(folder), named: named.taken };
    });
    return built
      .filter(({ folder }) => {
        const file = this.#files.kustomizationOf(folder) ?? "";
        return !built.some((other) => other.folder !== folder && other.named.has(file));
      })
      .map(({ folder, build, named }) => {
        for (const file of named) this.#taken.add(file);
        // If there are apps that bring folders, nothing is known to build the others.
        const severity = isLeftOver ? "warning" : "critical";
        this.#reportFaults(build, `kustomization ${this.#files.show(folder)}`, severity);
        const broken = build.faults.map(({ place }) => ({ source: this.#files.show(folder), origin: place }));
        return {
          manifests: this.#manifests(build.objects),
          unseen: [...build.unseen, ...broken],
          isLeftOver,
        };
      });
  }

  #isPart(file: string): boolean {
    const [first] = this.#files.yaml(file).documents;
    return isFields(first?.body) && first.body["kind"] === "Component";
  }

  #isBelowApp(file: string): boolean {
    return [...this.#governed].some((folder) => isBelow(file, folder));
  }

  #isBelowKustomization(file: string): boolean {
    for (let folder = dirname(file); folder.length >= this.#files.given.length; folder = dirname(folder)) {
      if (this.#files.kustomizationOf(folder) !== undefined) return true;
      if (folder === dirname(folder)) break;
    }
    return false;
  }

  #manifests(objects: readonly BuiltObject[]): readonly Manifest[] {
    return objects.flatMap(({ body, file, line, template, appliedBy: app }) => {
      const manifest = manifestOf(body, this.#files.place(file, line));
      const appliedBy = app && manifestOf(app.body, this.#files.place(app.file, app.line));
      return manifest === undefined ? [] : [{ ...manifest, template, appliedBy }];
    });
  }
}

/** Kinds that bring others, and those whose values they use. */
const BRINGS =
  /^\s*-?\s*"?kind"?:\s*["']?(?:Kustomization|FluxInstance|HelmRelease|Application|ApplicationSet|ConfigMap|Secret)\b/m;

function isApp(object: BuiltObject): boolean {
  return isFluxApp(object) || isArgoApp(object) || isFoldersRelease(object);
}

function contentOf(files: SourceFiles, file: string): string {
  try {
    return files.text(file);
  } catch {
    return "";
  }
}

function objectsOf(files: SourceFiles, file: string): readonly BuiltObject[] {
  return files
    .yaml(file)
    .documents.flatMap(({ body, line }) =>
      itemsOf(body).flatMap((item) =>
        isFields(item) && isFields(item["metadata"]) ? [{ body: item, file, line, formerly: [] }] : [],
      ),
    );
}

/** Roots of one folder lead to one cluster, unless two are called the same: then each file does. */
function groupRoots(roots: readonly BuiltObject[]): readonly (readonly BuiltObject[])[] {
  return groupBy(roots, ({ file }) => dirname(file)).flatMap((group) => {
    const names = new Set(group.map((object) => `${textOf(object.body["kind"])} ${nameOf(object)}`));
    return names.size === group.length ? [group] : groupBy(group, ({ file }) => file);
  });
}

function groupBy<T>(items: readonly T[], keyOfItem: (item: T) => string): readonly (readonly T[])[] {
  const groups = new Map<string, T[]>();
  for (const item of items) {
    const key = keyOfItem(item);
    groups.set(key, [...(groups.get(key) ?? []), item]);
  }
  return [...groups.values()];
}

function keyOf(object: BuiltObject): string {
  return `${textOf(object.body["apiVersion"])} ${textOf(object.body["kind"])} ${namespaceOf(object) ?? "default"}/${nameOf(object)}`;
}

function isBelow(file: string, folder: string): boolean {
  return file.startsWith(`${folder.replace(/\/$/, "")}/`);
}
