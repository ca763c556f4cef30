import { relative } from "node:path";
import { type Entry, FIELDS, type Kustomization, type Overlay, foldCase } from "./kustomization.ts";
import type { Fields } from "./objects.ts";
import type { Position, SourceFiles } from "./source-files.ts";
import { asMapping, isMapping } from "../../../spec/config-tree.ts";

const NAMES = new Map(FIELDS.map((name) => [foldCase(name), name]));
const HEADER: ReadonlySet<string> = new Set(["apiVersion", "kind"]);
/** YAML files that Flux excludes from a source by default. */
const EXCLUDED =
  /(?:^|\/)(?:\.(?:github|circleci)\/|(?:\.travis|\.gitlab-ci|\.goreleaser|\.drone|appveyor|codeship-s\w+)\.yml$|(?:\.sops|\.flux|cloudbuild)\.yaml$)/;

/** A folder's kustomization after Flux or Argo CD have generated or edited it. Paths are not yet resolved. */
export function readKustomization(files: SourceFiles, folder: string, overlay?: Overlay): Kustomization {
  const file = files.kustomizationOf(folder);
  const isFlux = overlay?.isIgnored !== undefined;
  const own =
    file === undefined ? scanFolder(files, folder, overlay).map(asResource) : readEntries(files, file);
  const added =
    overlay === undefined ? [] : splitFields(overlay.fields, overlay.at).filter(({ value }) => value !== "");
  const entries = [
    ...own
      .filter((entry) => !added.some((one) => replaces(one, entry)))
      .map((entry) => ({ ...entry, isRewritten: isFlux })),
    ...added,
  ].toSorted((one, other) => FIELDS.indexOf(one.field) - FIELDS.indexOf(other.field));
  const header = entries.filter(({ field }) => HEADER.has(field)).map(({ field, value }) => [field, value]);
  // kustomize rejects an empty kustomization. Omitting entries must not cause that error.
  const hasContent = isFlux || entries.length > header.length;
  return {
    folder,
    header: { ...Object.fromEntries(header), ...(hasContent ? { resources: [] } : {}) },
    entries: entries.filter(
      ({ field, value }) => !HEADER.has(field) && !(FIELDS.includes(field) && isEmptyList(value)),
    ),
  };
}

function isEmptyList(value: unknown): boolean {
  return Array.isArray(value) && value.length === 0;
}

function readEntries(files: SourceFiles, file: string): readonly Entry[] {
  const { documents, problems } = files.yaml(file, "kubectl");
  const { body = null, line = 1 } = documents[0] ?? {};
  // As a resource, the file gets kustomize's syntax error without any of its URLs being followed.
  if (problems.length > 0 || (body !== null && !isMapping(body))) return [asResource(file)];
  return splitFields(asMapping(body), { file, line, path: [] });
}

function splitFields(fields: Fields, at: Position): readonly Entry[] {
  return Object.entries(fields).flatMap(([key, value]): readonly Entry[] => {
    const field = NAMES.get(foldCase(key));
    const path = [...at.path, key];
    if (field !== undefined && (value === null || value === undefined)) return [];
    if (field === undefined || !Array.isArray(value) || value.length === 0) {
      return [{ field: field ?? key, value, isItem: false, at: { ...at, path }, files: [] }];
    }
    return value.map((item, index) => ({
      field,
      value: item,
      isItem: true,
      at: { ...at, path: [...path, index] },
      files: [],
    }));
  });
}

function replaces(added: Entry, own: Entry): boolean {
  if (added.field !== own.field || isEmptyList(added.value)) return false;
  if (!added.isItem) return true;
  if (added.field === "components") return added.value === own.value;
  return (
    /^(?:images|replicas)$/.test(own.field) && asMapping(added.value)["name"] === asMapping(own.value)["name"]
  );
}

/** Flux takes every YAML file, and every subfolder that has a kustomization. */
function scanFolder(files: SourceFiles, folder: string, overlay: Overlay | undefined): readonly string[] {
  const isIncluded = (file: string) =>
    !EXCLUDED.test(relative(files.root, file)) && overlay?.isIgnored?.(file) !== true;
  const bases: string[] = [];
  const found = files.filesBelow(folder, (below) => {
    const isBase = files.kustomizationsOf(below).some(isIncluded);
    if (isBase) bases.push(below);
    return !isBase;
  });
  return [...found.filter((file) => /\.ya?ml$/.test(file) && isIncluded(file)), ...bases];
}

function asResource(file: string): Entry {
  return { field: "resources", value: file, isItem: true, at: { file, line: 1, path: [] }, files: [] };
}
