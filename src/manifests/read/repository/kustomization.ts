import type { ChartUse } from "../charts/release.ts";
import type { UnseenObjects } from "../objects/input.ts";
import { type YamlDocument, readDocuments } from "../objects/yaml-documents.ts";
import type { BuildProblem } from "./build.ts";
import type { BuiltObject, Fields } from "./objects.ts";
import type { Position, SourceFiles } from "./source-files.ts";
import { asMapping, asList, asText } from "../../../spec/config-tree.ts";

/** The fields of kustomization.yaml, in the order in which kustomize processes them. */
export const FIELDS =
  `apiVersion kind metadata openapi buildMetadata sortOptions resources bases configurations crds
  generatorOptions configMapGenerator secretGenerator helmGlobals helmCharts helmChartInflationGenerator generators
  components patchesStrategicMerge patches namespace namePrefix nameSuffix labels commonLabels commonAnnotations
  patchesJson6902 replicas images imageTags replacements transformers validators vars`.split(/\s+/);

/** One field of a kustomization, or one item if the field is a list. */
export interface Entry {
  readonly field: string;
  readonly value: unknown;
  readonly isItem: boolean;
  readonly at: Position;
  /** The files that `value` refers to. */
  readonly files: readonly string[];
  /** The base or component that `value` refers to. */
  readonly child?: Kustomization;
  /** `value` is the configuration of a built-in plugin, which kustomize expects as a string. */
  readonly isPlugin?: true;
  /** It may refer to objects of an omitted entry, such as a remote base. */
  readonly mayLackTarget?: boolean;
  /** Flux rewrites the top kustomization: it drops unknown fields and converts numbers to strings. */
  readonly isRewritten?: boolean;
}

export interface Kustomization {
  readonly folder: string;
  /** Fields that are no step of the build: `apiVersion`, `kind` and the like. */
  readonly header: Fields;
  readonly entries: readonly Entry[];
}

/** A kustomization with its bases, without the entries that need the network or a plugin. All paths are absolute. */
export interface KustomizationTree {
  readonly root: Kustomization;
  readonly problems: readonly BuildProblem[];
  readonly unseen: readonly UnseenObjects[];
  readonly files: ReadonlySet<string>;
  /** The omitted items of `helmCharts`. */
  readonly charts: readonly TreeChart[];
  /** The same tree with rendered charts: for each item of `charts`, the file with its objects, if any. */
  inflate(files: readonly (string | undefined)[]): KustomizationTree;
  /** An omitted entry could have changed the remaining objects. */
  readonly isUncertain: boolean;
}

export interface TreeChart {
  readonly use: ChartUse;
  readonly at: Position;
  readonly unseen: UnseenObjects;
}

/** What Flux or Argo CD add to a kustomization before they build it. */
export interface Overlay {
  readonly fields: Fields;
  readonly at: Position;
  readonly ignoreMissingComponents?: boolean;
  /** Set for Flux: whether a file is excluded from the source. */
  readonly isIgnored?: (file: string) => boolean;
}

/** All entries in processing order. A base precedes its own entries. */
export function listEntries({ entries }: Kustomization): readonly Entry[] {
  return entries.flatMap((entry) => [entry, ...(entry.child ? listEntries(entry.child) : [])]);
}

/** kustomize ignores the case of field names, by Unicode's rules. */
export function foldCase(name: string): string {
  return name.toUpperCase().toLowerCase();
}

export function isResource({ field }: Entry): boolean {
  return field === "resources" || field === "bases";
}

/** The documents of a patch entry; none for other entries. */
export function readPatches(files: SourceFiles, entry: Entry): readonly YamlDocument[] {
  const { kind, patch = entry.value } = asMapping(entry.value);
  if (!entry.field.startsWith("patches") && !asText(kind).startsWith("Patch")) return [];
  const [file] = entry.files;
  return (file === undefined ? readDocuments(asText(patch), 1, "kustomize") : files.yaml(file)).documents;
}

/** The objects that an entry adds, before any changes. Generated names have no hash suffix. */
export function readObjects(files: SourceFiles, entry: Entry): readonly BuiltObject[] {
  if (isResource(entry)) return entry.files.flatMap((file) => files.objects(file));
  const config = asMapping(entry.value);
  const generator = entry.field === "generators" ? asText(config["kind"]) : entry.field;
  if (!/^(?:configMap|secret)Generator$/i.test(generator)) return [];
  const kind = /^s/i.test(generator) ? "Secret" : "ConfigMap";
  const { name, namespace } = { ...asMapping(config["metadata"]), ...config };
  const data = readGeneratorData(files, config);
  if (kind === "Secret") {
    for (const [key, value] of Object.entries(data))
      data[key] = Buffer.from(asText(value)).toString("base64");
  }
  const body = {
    apiVersion: "v1",
    kind,
    metadata: { name, ...(namespace === undefined ? {} : { namespace }) },
    data,
  };
  return [{ body, file: entry.at.file, line: files.lineOf(entry.at), formerly: [] }];
}

function readGeneratorData(files: SourceFiles, { literals, envs, env, files: sources }: Fields): Fields {
  const lines = [...asList(envs), env].flatMap((file) => files.textOrEmpty(asText(file)).split(/\r?\n/));
  const data: Fields = {};
  for (const line of [...lines, ...asList(literals)]) {
    const [, key, value = ""] = /^\s*([^#=\s][^=]*)=?(.*)$/s.exec(asText(line)) ?? [];
    if (key !== undefined) data[key] = value.replace(/^(["'])(.*)\1$/s, "$2");
  }
  for (const source of asList(sources)) {
    const [, key, file = "", name = ""] = /^(?:([^=/]+)=)?(.*\/(.*))$/.exec(asText(source)) ?? [];
    data[key ?? name] = files.textOrEmpty(file);
  }
  return data;
}
