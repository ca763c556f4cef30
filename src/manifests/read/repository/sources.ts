import { join, relative, resolve } from "node:path";
import type { App } from "./app.ts";
import { type SourceFiles, isBelow } from "./source-files.ts";

/** Finds the sources that refer to this repository: those whose paths exist here, or else flux-system. */
export function findOwnSources(
  files: SourceFiles,
  apps: readonly App[],
): ReadonlyMap<string, "certain" | "likely"> {
  const counts = new Map<string, { there: number; missing: number }>();
  for (const { source, path } of apps) {
    // Its paths are relative to a generated archive.
    if (source.startsWith("ExternalArtifact ") && !files.isFolder(join(files.root, path))) continue;
    const count = counts.get(source) ?? { there: 0, missing: 0 };
    counts.set(source, count);
    if (/^[./]*$/.test(path) || path.includes("${")) continue;
    if (files.isFolder(join(files.root, path))) count.there += 1;
    else count.missing += 1;
  }
  const known = [...counts].filter(([, { there }]) => there > 0);
  if (known.length > 0) {
    return new Map(
      known.map(([source, { there, missing }]) => [source, there >= missing ? "certain" : "likely"]),
    );
  }
  return new Map(
    [...counts.keys()].map((source) => [source, source === "flux-system" ? "certain" : "likely"]),
  );
}

/** A subfolder that holds the contents of another repository, as in tutorials and templates. */
export interface NestedSource {
  readonly folder: string;
  /** The app that deploys itself if its path is relative to the folder. */
  readonly entry: App;
}

/** Finds sources that have no path below the root, but whose entry point and one of its apps are below a subfolder. */
export function findNestedSources(files: SourceFiles, all: readonly App[]): readonly NestedSource[] {
  const apps = all.filter(({ path }) => !/^[./]*$/.test(path));
  return apps.flatMap((entry) => {
    const end = entry.origin.file.lastIndexOf(join("/", entry.path, "/"));
    if (end <= files.root.length) return [];
    const folder = entry.origin.file.slice(0, end);
    const peers = apps.filter(
      ({ source, origin }) => source === entry.source && isBelow(origin.file, folder),
    );
    if (peers.some(({ path }) => files.isFolder(join(files.root, path)))) return [];
    const hasChild = peers.some(
      ({ path, origin }) =>
        path !== entry.path &&
        isBelow(origin.file, resolve(join(folder, entry.path))) &&
        files.isFolder(join(folder, path)),
    );
    return hasChild ? [{ folder, entry }] : [];
  });
}

/** Makes the path of a nested source's app relative to the root. */
export function rebaseApp(files: SourceFiles, nested: readonly NestedSource[], app: App): App {
  const found = nested.find(
    ({ folder, entry }) => entry.source === app.source && isBelow(app.origin.file, folder),
  );
  return found === undefined ? app : { ...app, path: relative(files.root, join(found.folder, app.path)) };
}
