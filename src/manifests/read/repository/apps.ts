import { join, relative } from "node:path";
import type { App, Apps } from "./app.ts";
import { isFoldersRelease, listFolderApps } from "./app-folders.ts";
import { argoApps, isArgoApp } from "./argo.ts";
import { type FindObject, fluxApp, isFluxApp, readChartInstance } from "./flux.ts";
import { type BuiltObject, nameOf } from "./objects.ts";
import type { SourceFiles } from "./source-files.ts";
import { findNestedSources, findOwnSources, type NestedSource, rebaseApp } from "./sources.ts";

/** Apps, and the kinds that they refer to. */
const APP_KINDS =
  /\bkind"?:\s*["']?(?:Kustomization|FluxInstance|HelmRelease|Application|ApplicationSet|ConfigMap|Secret|(?:Git|Helm|OCI)Repository)\b|^instance:/m;

/** The apps as they are written in a repository's files, and the folders that they deploy. */
export class WrittenApps {
  /** The objects of the files with apps or with what apps refer to. */
  readonly objects: readonly BuiltObject[];
  /** The sources that are this repository. */
  readonly here: ReadonlyMap<string, "certain" | "likely">;
  readonly folders: ReadonlyMap<BuiltObject, readonly string[]>;
  readonly nested: readonly NestedSource[] = [];
  readonly #files: SourceFiles;

  /** @param yaml all YAML files in the given path */
  constructor(files: SourceFiles, yaml: readonly string[]) {
    this.#files = files;
    this.objects = yaml
      .flatMap((file) => (APP_KINDS.test(files.textOrEmpty(file)) ? files.objects(file) : []))
      .flatMap((object) => [object, ...readChartInstance(object, files)])
      .filter(({ body }) => "metadata" in body);
    const written = this.objects.filter(isApp).map((object) => ({ object, apps: this.read(object).apps }));
    this.nested = findNestedSources(
      files,
      written.flatMap(({ apps }) => apps),
    );
    const all = written.map(({ object, apps }) => ({ object, apps: apps.map(this.#rebase) }));
    this.here = findOwnSources(
      files,
      all.flatMap(({ apps }) => apps).filter(({ chart, path }) => chart === undefined || path !== ""),
    );
    this.folders = new Map(
      all.map(({ object, apps }) => [object, apps.flatMap((app) => this.findFolder(app) ?? [])]),
    );
  }

  /** What an object deploys. */
  read(object: BuiltObject, findObject = this.findObject): Apps {
    const { apps, unseen } = readApps(object, this.#files, findObject);
    return { apps: apps.map(this.#rebase), unseen };
  }

  readonly findObject: FindObject = (kind, name, near) =>
    this.objects
      .filter((object) => object.body["kind"] === kind && nameOf(object) === name)
      .toSorted((one, other) => relative(near, one.file).length - relative(near, other.file).length)[0]?.body;

  /** Undefined for a chart, for another repository, and for a missing folder. */
  findFolder({ source, path, chart }: App): string | undefined {
    const folder = join(this.#files.root, path).replace(/\/$/, "");
    return chart === undefined && this.here.has(source) && this.#files.isFolder(folder) ? folder : undefined;
  }

  readonly #rebase = (app: App): App => rebaseApp(this.#files, this.nested, app);
}

function readApps(object: BuiltObject, files: SourceFiles, findObject: FindObject): Apps {
  const place = files.place(object.file, object.line);
  if (isArgoApp(object)) return argoApps(object, place, files);
  if (isFoldersRelease(object)) return { apps: listFolderApps(object, place, files), unseen: [] };
  const app = fluxApp(object, files, findObject);
  return { apps: app === undefined ? [] : [app], unseen: [] };
}

export function isApp(object: Pick<BuiltObject, "body">): boolean {
  return isFluxApp(object) || isArgoApp(object) || isFoldersRelease(object);
}
