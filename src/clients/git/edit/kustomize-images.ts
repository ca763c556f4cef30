import { dirname, posix } from "node:path";
import type { YamlFile } from "./image-edit.ts";
import type { ImagePlace } from "./image-place.ts";
import { parseYamlText } from "./yaml-text.ts";
import { isMapping } from "../../../spec/config-tree.ts";

const NAMES = ["kustomization.yaml", "kustomization.yml", "Kustomization"];

/**
 * The places that decide: the `images` of a Kustomization replace those of the manifests that it includes, and the
 * `images` of a Kustomization around it replace its own.
 */
export function findDecidingPlaces(
  places: readonly ImagePlace[],
  files: readonly YamlFile[],
): readonly ImagePlace[] {
  const transformers = places.filter(({ kind }) => kind === "kustomize");
  if (places.length < 2 || transformers.length === 0) return places;
  const taken = transformers.map((place) => ({ place, paths: filesUnder(files, place) }));
  return places.filter(
    (one) =>
      !taken.some(({ place, paths }) => place !== one && place.selects === one.name && paths.has(one.file)),
  );
}

/** All files that the Kustomization of this place builds, directly or through others. */
export function filesUnder(all: readonly YamlFile[], place: ImagePlace): ReadonlySet<string> {
  const files = new Map(all.map((file) => [file.path, file]));
  const found = new Set<string>();
  const take = (path: string) => {
    if (found.has(path) || !files.has(path)) return;
    found.add(path);
    if (!isKustomization(path)) return;
    for (const reference of referencesOf(files.get(path))) takeAll(posix.join(dirname(path), reference));
  };
  const takeAll = (path: string) => {
    take(path);
    for (const name of NAMES) take(posix.join(path, name));
  };
  const fluxPath = isKustomization(place.file) ? undefined : fluxPathOf(files.get(place.file), place);
  if (fluxPath === undefined) {
    take(place.file);
    found.delete(place.file);
    return found;
  }
  takeAll(fluxPath);
  // Flux applies every file in a folder without a kustomization.
  if (found.size === 0) {
    for (const path of files.keys()) if (fluxPath === "." || path.startsWith(`${fluxPath}/`)) found.add(path);
  }
  return found;
}

function isKustomization(path: string): boolean {
  return NAMES.includes(posix.basename(path));
}

/** What a Kustomization builds on: files and folders, from its own folder. */
function referencesOf(file: YamlFile | undefined): readonly string[] {
  return documentsOf(file).flatMap((document) =>
    ["resources", "bases", "components", "patches", "patchesStrategicMerge"].flatMap((key) => {
      const list = document[key];
      if (!Array.isArray(list)) return [];
      return list.flatMap((entry: unknown) => {
        const path = isMapping(entry) ? entry["path"] : entry;
        return typeof path === "string" && !path.includes("\n") ? [path] : [];
      });
    }),
  );
}

/** `spec.path` of Flux' own Kustomization, from the repository's root. */
function fluxPathOf(file: YamlFile | undefined, { object }: ImagePlace): string | undefined {
  for (const document of documentsOf(file)) {
    const { kind, metadata, spec } = document;
    if (kind !== "Kustomization" || !isMapping(spec) || !isMapping(metadata)) continue;
    if (metadata["name"] !== object?.name) continue;
    const { path = "." } = spec;
    return typeof path === "string"
      ? posix.join(path.replace(/^\/+/, ""), ".").replace(/\/$/, "")
      : undefined;
  }
  return undefined;
}

function documentsOf(file: YamlFile | undefined): readonly Record<string, unknown>[] {
  const text = file === undefined ? undefined : parseYamlText(file.path, file.bytes);
  return (text?.documents ?? []).flatMap((document) => {
    const value: unknown = document.errors.length > 0 ? undefined : document.toJS({ maxAliasCount: -1 });
    return isMapping(value) ? [value] : [];
  });
}
