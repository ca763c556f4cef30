import { dirname, join, resolve } from "node:path";
import { formatBytes } from "../../../support/format.ts";
import type { UnseenObjects } from "../objects/input.ts";
import { itemsOf } from "../objects/manifest.ts";
import { readDocuments } from "../objects/yaml-documents.ts";
import { type BuildProblem, listUnreadable } from "./build.ts";
import { isInline, isRemote, mapPaths } from "./entry-paths.ts";
import {
  type Entry,
  isResource,
  type Kustomization,
  type KustomizationTree,
  type Overlay,
  type TreeChart,
} from "./kustomization.ts";
import { readKustomization } from "./read-kustomization.ts";
import { isBelow, MAX_COPY_BYTES, type SourceFiles } from "./source-files.ts";
import { asMapping, asText } from "../../../spec/config-tree.ts";
import { selectStrings } from "../objects/fields.ts";

/** A base counts each time that it is included, so a few files can multiply without bound. */
const MAX_ENTRIES = 20_000;
const REMOVAL =
  "if you remove the entry instead, a cluster may delete the objects and the data that came from it";
const BUILTIN_PLUGIN = /^builtin (?:\w+Transformer|ConfigMapGenerator|SecretGenerator)$/;
const CHANGES_OBJECTS = /^(?:patches|components|replacements|transformers|configurations|crds|openapi)/;

/** Reads a folder's kustomization and all that it refers to. Only references to existing local files are kept. */
export function loadTree(files: SourceFiles, folder: string, overlay?: Overlay): KustomizationTree {
  return new TreeLoader(files, folder, overlay);
}

interface Scope {
  readonly folder: string;
  /** The folders that lead to this one, including itself. */
  readonly chain: readonly string[];
  /** The number of omitted entries outside of this kustomization's reach. */
  readonly omittedBefore: number;
  /** The outermost `namespace`, which overrides the others. */
  readonly namespace: string;
  /** The value of `helmGlobals`. */
  readonly globals?: unknown;
}

class TreeLoader implements KustomizationTree {
  readonly root: Kustomization;
  readonly problems: BuildProblem[] = [];
  readonly unseen: UnseenObjects[] = [];
  readonly files = new Set<string>();
  readonly charts: TreeChart[] = [];
  isUncertain = false;
  readonly #inflated: (string | undefined)[];
  readonly #source: SourceFiles;
  readonly #overlay: Overlay | undefined;
  #count = 0;

  constructor(
    source: SourceFiles,
    path: string,
    overlay: Overlay | undefined,
    inflated: readonly (string | undefined)[] = [],
  ) {
    this.#inflated = [...inflated];
    this.#source = source;
    this.#overlay = overlay;
    const folder = source.resolveLinks(path);
    if (overlay === undefined) this.unseen.push(...listFleetCharts(source, folder));
    const root = this.#load({ folder, chain: [folder], omittedBefore: 0, namespace: "" }, overlay);
    // kustomize would need half a minute for a result that is incomplete anyway.
    this.root = this.#count < MAX_ENTRIES ? root : { ...root, entries: [] };
  }

  inflate(files: readonly (string | undefined)[]): KustomizationTree {
    return new TreeLoader(this.#source, this.root.folder, this.#overlay, files);
  }

  #load(outer: Scope, overlay?: Overlay): Kustomization {
    const [file, second] = this.#source.kustomizationsOf(outer.folder);
    if (file !== undefined) this.files.add(file);
    if (second !== undefined) {
      const message = `${this.#source.show(outer.folder)} has more than one kustomization file`;
      this.problems.push({ place: this.#source.place(second, 1), message, fix: "keep only one of them" });
    }
    const written = readKustomization(this.#source, outer.folder, overlay);
    const own = written.entries.find(({ field }) => field === "namespace");
    const globals = written.entries.find(({ field }) => field === "helmGlobals")?.value;
    const scope = { ...outer, globals, namespace: outer.namespace || asText(own?.value) };
    const entries = written.entries.flatMap((entry) =>
      this.#resolve({ ...entry, mayLackTarget: this.unseen.length > scope.omittedBefore }, scope),
    );
    return { ...written, entries };
  }

  #resolve(entry: Entry, scope: Scope): readonly Entry[] {
    const { field, value, isItem } = entry;
    this.#count += 1;
    if (this.#count === MAX_ENTRIES) {
      const message = `cannot be built: the kustomization and its bases exceed ${MAX_ENTRIES} entries`;
      this.problems.push({ place: this.#source.placeOf(entry.at), message, unread: true });
      this.isUncertain = true;
      this.#omit(entry, "kustomization, which is too large");
    }
    if (this.#count >= MAX_ENTRIES) return [];
    if (isItem && /^helmChart(?:s|InflationGenerator)$/.test(field)) return this.#resolveChart(entry, scope);
    if (isItem && typeof value === "string") {
      if (/^(?:generators|transformers|validators)$/.test(field)) return this.#resolvePlugins(entry, scope);
      const isBase = isResource(entry) || field === "components";
      if (isBase && this.#source.isFolder(resolve(scope.folder, value)))
        return this.#resolveBase(entry, scope);
    }
    return this.#resolveFiles(entry, scope);
  }

  #resolveChart(entry: Entry, { folder, globals, namespace: outer }: Scope): readonly Entry[] {
    const file = this.#inflated.shift();
    if (file !== undefined) return [{ ...entry, field: "resources", value: file, files: [file] }];
    const { releaseName, name, chartName, namespace, releaseNamespace } = asMapping(entry.value);
    const unseen = {
      source: `Helm chart ${asText(releaseName ?? name ?? chartName)}`,
      namespace: outer || asText(namespace ?? releaseNamespace) || undefined,
      origin: this.#source.placeOf(entry.at),
    };
    const fields = { namespace: unseen.namespace, ...asMapping(entry.value) };
    this.charts.push({
      use: { kind: "kustomize", entry: fields, globals: asMapping(globals), folder },
      at: entry.at,
      unseen,
    });
    this.unseen.push(unseen);
    return [];
  }

  #resolveBase(entry: Entry, scope: Scope): readonly Entry[] {
    const folder = this.#source.resolveLinks(resolve(scope.folder, asText(entry.value)));
    const shown = this.#source.show(folder);
    if (scope.chain.includes(folder))
      return this.#fail(entry, `including ${shown} creates a cycle`, "remove the entry");
    const file = this.#source.kustomizationOf(folder);
    if (file === undefined) {
      if (this.#source.isInSubmodule(folder)) return this.#omit(entry, `remote submodule ${shown}`);
      const fix = "list the folder's files, or add a kustomization.yaml to it";
      return this.#fail(entry, `the folder ${shown} has no kustomization.yaml`, fix, shown);
    }
    if (this.#findFile(entry, folder, file).length === 0) return [];
    const omittedBefore = isResource(entry) ? this.unseen.length : scope.omittedBefore;
    return [
      { ...entry, child: this.#load({ ...scope, folder, chain: [...scope.chain, folder], omittedBefore }) },
    ];
  }

  /** Inlines the configurations of built-in plugins, because they can contain URLs too. Other plugins are omitted. */
  #resolvePlugins(entry: Entry, scope: Scope): readonly Entry[] {
    const text = asText(entry.value);
    const configs = isInline(text)
      ? readDocuments(text, 1, "kustomize").documents.map(({ body }) => ({ body, at: entry.at }))
      : this.#findPluginFiles(entry, scope).flatMap((file) => {
          const problems = listUnreadable(this.#source, file);
          this.problems.push(...problems);
          if (problems.length > 0) this.#omit(entry, `plugin ${text}`);
          return this.#source
            .yaml(file)
            .documents.map(({ body, line }) => ({ body, at: { file, line, path: [] } }));
        });
    return configs.flatMap(({ body, at }) =>
      (body === null ? [] : itemsOf(body)).flatMap((value) => {
        const { apiVersion, kind } = asMapping(value);
        if (!BUILTIN_PLUGIN.test(`${asText(apiVersion)} ${asText(kind)}`)) {
          return this.#omit(entry, `plugin ${asText(kind)}`);
        }
        return this.#resolveFiles({ ...entry, value, at, isPlugin: true }, scope);
      }),
    );
  }

  #findPluginFiles(entry: Entry, scope: Scope): readonly string[] {
    const path = asText(entry.value);
    if (!this.#source.isFolder(resolve(scope.folder, path))) return this.#findFile(entry, scope.folder, path);
    const collect = (one: Entry): readonly string[] => {
      if (one.child !== undefined) return one.child.entries.flatMap(collect);
      return isResource(one) ? one.files : this.#omit(entry, `plugin ${path}`);
    };
    return this.#resolveBase(entry, scope).flatMap(collect);
  }

  #resolveFiles(entry: Entry, { folder }: Scope): readonly Entry[] {
    const files: string[] = [];
    const value = mapPaths(entry, (path) => {
      const [file = ""] = this.#findFile(entry, folder, path);
      files.push(file);
      return file;
    });
    return files.includes("") ? [] : [{ ...entry, value, files }];
  }

  /** Returns the file, or nothing if the entry must be omitted. */
  #findFile(entry: Entry, folder: string, path: string): readonly string[] {
    const file = resolve(folder, path);
    const shown = this.#source.show(file);
    if (!this.#source.isFile(file)) return this.#explainMissing(entry, file, path);
    this.files.add(file);
    if (this.#overlay?.isIgnored?.(file) === true) {
      const fix = `change .sourceignore or the source's spec.ignore; ${REMOVAL}`;
      return this.#fail(entry, `${shown} is excluded from the Flux source`, fix, shown);
    }
    if (this.#source.isOversized(file))
      return this.#omit(entry, `file ${shown}, which is larger than ${formatBytes(MAX_COPY_BYTES)}`);
    if (this.#source.isEncrypted(file)) return this.#omit(entry, `encrypted file ${shown}`);
    // kustomize would read this absolute path as KEY=PATH.
    if (/generator/i.test(entry.field) && folder.includes("="))
      return this.#omit(entry, `generator input ${shown}`);
    // kustomize would expand these aliases until it runs out of memory.
    const problems = entry.field.endsWith("Generator") ? [] : listUnreadable(this.#source, file);
    if (!problems.some(({ message }) => /Excessive alias count|inside its own anchor/.test(message)))
      return [file];
    this.problems.push(...problems);
    return this.#omit(entry, `file ${shown}`);
  }

  #explainMissing(entry: Entry, file: string, path: string): readonly never[] {
    const shown = this.#source.show(file);
    if (isRemote(path)) {
      const address = path.replace(/\/\/[^/]*@/, "//").replace(/\?(?!(?:ref|version)=)\S*|&\S*/, "");
      return this.#omit(entry, `remote ${isResource(entry) ? "base" : "file"} ${address}`);
    }
    if (this.#source.isInSubmodule(file)) return this.#omit(entry, `remote submodule ${shown}`);
    if (entry.at.file === this.#overlay?.at.file) {
      if (/\$\{|\{\{/.test(path)) return this.#omit(entry, `path ${path}`);
      if (entry.field === "components" && this.#overlay.ignoreMissingComponents === true) return [];
    }
    const near = this.#source.findSimilar(file);
    // The supposed path may be a misplaced secret value.
    if (
      isInline(path) ||
      (entry.field === "secretGenerator" && near === undefined && !/^[\w./-]*\.\w+$/.test(path))
    ) {
      return this.#fail(
        entry,
        `${entry.field} refers to a file that does not exist`,
        "specify the path of a file",
      );
    }
    if (this.#source.isFolder(file)) return this.#fail(entry, `${shown} is a folder`, "specify a file");
    const fix = near === undefined ? `add ${shown}; ${REMOVAL}` : `did you mean ${this.#source.show(near)}?`;
    return this.#fail(entry, `${entry.field} lists ${path}, but ${shown} does not exist`, fix, shown);
  }

  #fail(entry: Entry, message: string, fix: string, missing?: string): readonly never[] {
    this.problems.push({ place: this.#source.placeOf(entry.at), message, fix, missing });
    return this.#omit(entry, `a broken entry in ${entry.field}`);
  }

  #omit({ field, at }: Entry, source: string): readonly never[] {
    this.unseen.push({
      source,
      origin: this.#source.placeOf(at),
      ...(field.endsWith("Generator") && { isGeneratorInput: true }),
    });
    if (CHANGES_OBJECTS.test(field)) this.isUncertain = true;
    return [];
  }
}

/** The chart of the Rancher Fleet bundle that contains a folder. Fleet adds its output to the kustomization's resources. */
function listFleetCharts(files: SourceFiles, folder: string): readonly UnseenObjects[] {
  const file = ["fleet.yaml", "fleet.yml"].map((name) => join(folder, name)).find((one) => files.isFile(one));
  if (file === undefined) return isBelow(folder, files.root) ? listFleetCharts(files, dirname(folder)) : [];
  const body = files.objects(file)[0]?.body;
  const hasChart =
    files.isFile(join(folder, "Chart.yaml")) ||
    ["helm.chart", "helm.repo", "targetCustomizations.helm.chart"].some(
      (field) => selectStrings(body, field).length > 0,
    );
  return hasChart ? [{ source: `Helm chart ${files.show(folder)}`, origin: files.place(file, 1) }] : [];
}
