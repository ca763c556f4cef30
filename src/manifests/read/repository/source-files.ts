import {
  type Dirent,
  existsSync,
  readdirSync,
  readFileSync,
  realpathSync,
  type Stats,
  statSync,
} from "node:fs";
import { basename, dirname, isAbsolute, join, relative, resolve } from "node:path";
import { nearest } from "../../../spec/nearest.ts";
import { memoize } from "../../../support/memoize.ts";
import { tryCall } from "../../../support/try-call.ts";
import { itemsOf } from "../objects/manifest.ts";
import {
  isReadAlike,
  lineAt,
  readDocuments,
  type YamlFile,
  type YamlReader,
} from "../objects/yaml-documents.ts";
import type { BuiltObject } from "./objects.ts";
import { isMapping } from "../../../spec/config-tree.ts";
import type { Path } from "../../../spec/problem.ts";
import { decodeValidText } from "../../../support/decode-text.ts";

/** Folders that tools manage. */
const SKIPPED: ReadonlySet<string> = new Set([".git", ".terraform", ".castle", "node_modules"]);
/** Handwritten manifests are smaller. */
const MAX_FILE_BYTES = 2_000_000;
const GIT_CRYPT_MARK = "\0GITCRYPT";
/** The copy of a version of a repository has only the size of a larger file. */
export const MAX_COPY_BYTES = 16 * 1024 ** 2;
const KUSTOMIZATIONS = ["kustomization.yaml", "kustomization.yml", "Kustomization"] as const;

/** A field of the YAML document that starts at a line. */
export interface Position {
  readonly file: string;
  readonly line: number;
  readonly path: Path;
}

/** For one of several versions of a repository. The given folder is its root, and files outside of it do not exist. */
interface TreeOptions {
  /** Shared, so that a file that the versions have in common is parsed once. */
  readonly parsed: Map<string, YamlFile>;
}

/** Reads and caches a repository's files. It reads synchronously, which is faster for thousands of small files. */
export class SourceFiles {
  /** The absolute path of the repository, or of the given folder if it is not in one. */
  readonly root: string;
  /** The absolute path of the given folder, or of the given file's folder. */
  readonly given: string;
  /** Formats a path for messages. */
  readonly show: (file: string) => string;
  readonly #path: string;
  readonly #entries = new Map<string, readonly Dirent[]>();
  readonly #boundary: string | undefined;
  readonly #parsed: Map<string, YamlFile> | undefined;
  readonly #yaml = new Map<string, YamlFile>();
  readonly #stats = new Map<string, Stats | undefined>();
  readonly #text = new Map<string, string | undefined>();

  /** Paths are shown relative to `cwd`, unless `given` is absolute. */
  constructor(given: string, cwd: string, tree?: TreeOptions) {
    this.#parsed = tree?.parsed;
    this.#boundary = tree && realpathSync.native(resolve(cwd, given));
    const path = resolve(cwd, given);
    this.#path = path;
    this.given = this.isFolder(path) ? path : dirname(path);
    this.root = (tree ? undefined : findRepositoryRoot(path)) ?? this.given;
    this.show = isAbsolute(given) ? (file) => file : (file) => relative(cwd, file) || ".";
  }

  /** All files in the given path, except Helm templates and those in hidden folders. */
  paths(path = this.#path): readonly string[] {
    if (!this.isFolder(path)) return [path];
    return this.filesBelow(
      path,
      (folder) =>
        !basename(folder).startsWith(".") &&
        (basename(folder) !== "templates" || !this.isFile(join(dirname(folder), "Chart.yaml"))),
    );
  }

  /** FILE:LINE */
  place(file: string, line: number): string {
    return `${this.show(file)}:${line}`;
  }

  isFolder(path: string): boolean {
    return this.#stat(path)?.isDirectory() === true;
  }

  isFile(path: string): boolean {
    return this.#stat(path)?.isFile() === true;
  }

  isOversized(file: string): boolean {
    return this.#boundary !== undefined && (this.#stat(file)?.size ?? 0) > MAX_COPY_BYTES;
  }

  #stat(path: string): Stats | undefined {
    try {
      if (this.#stats.has(path)) return this.#stats.get(path);
      const stats = statSync(path, { throwIfNoEntry: false });
      this.#stats.set(path, stats && this.#isInside(path) ? stats : undefined);
    } catch {
      // A link loop, or text that is not a valid path.
    }
    return this.#stats.get(path);
  }

  #isInside(path: string): boolean {
    if (this.#boundary === undefined) return true;
    const real = `${realpathSync.native(path)}/`;
    return isBelow(real, this.#boundary) && !/\/\.(?:git|castle)\//.test(real.slice(this.#boundary.length));
  }

  /** Follows links below the root, as kustomize does before it resolves `..`. */
  resolveLinks(folder: string): string {
    return join(this.root, relative(realpathSync.native(this.root), realpathSync.native(folder)));
  }

  kustomizationsOf(folder: string): readonly string[] {
    return KUSTOMIZATIONS.map((name) => join(folder, name)).filter((file) => this.isFile(file));
  }

  kustomizationOf(folder: string): string | undefined {
    return this.kustomizationsOf(folder)[0];
  }

  /** The existing path that a misspelled one most likely means. */
  findSimilar(path: string): string | undefined {
    if (dirname(path) === path) return undefined;
    const parent = this.isFolder(dirname(path)) ? dirname(path) : this.findSimilar(dirname(path));
    if (parent === undefined || !this.isFolder(parent)) return undefined;
    const names = this.entries(parent).map(({ name }) => name);
    const name = nearest(basename(path), names);
    return name === undefined || join(parent, name) === path ? undefined : join(parent, name);
  }

  /** Whether a path is in a Git submodule that is not checked out. */
  isInSubmodule(path: string): boolean {
    return [...this.textOrEmpty(join(this.root, ".gitmodules")).matchAll(/^\s*path\s*=\s*(.*\S)/gm)]
      .map(([, name = ""]) => join(this.root, name))
      .some((folder) => isBelow(`${path}/`, folder) && !existsSync(join(folder, ".git")));
  }

  /** Whether git-crypt or SOPS encrypted more than the values of a Kubernetes object. */
  isEncrypted(file: string): boolean {
    try {
      const text = this.text(file);
      return text.includes("ENC[AES256_GCM,") && !/\bkind"?: *["']?\w+["']?\s*(?:[,#]|$)/m.test(text);
    } catch (error) {
      return String(error).includes("encrypted by git-crypt");
    }
  }

  textOrEmpty(file: string): string {
    return tryCall(() => (this.isFile(file) ? this.text(file) : "")) ?? "";
  }

  /** The maps in a YAML file. Their bodies are shared, so copy them before any change. */
  objects(file: string, reader?: YamlReader): readonly BuiltObject[] {
    return this.yaml(file, reader).documents.flatMap(({ body, line }) =>
      itemsOf(body).flatMap((item) =>
        isMapping(item) && Object.keys(item).length > 0 ? [{ body: item, file, line, formerly: [] }] : [],
      ),
    );
  }

  /** @throws if the file cannot be read */
  text(file: string): string {
    const known = this.#text.get(file);
    if (known !== undefined) return known;
    if (statSync(file).size > MAX_FILE_BYTES)
      throw new Error(`it is larger than ${MAX_FILE_BYTES / 1_000_000} MB`);
    const bytes = readFileSync(file);
    if (bytes.toString("latin1", 0, GIT_CRYPT_MARK.length) === GIT_CRYPT_MARK)
      throw new Error("it is encrypted by git-crypt");
    const text = decodeValidText(bytes);
    if (text === undefined) throw new Error("it is neither UTF-8 nor UTF-16");
    this.#text.set(file, text);
    return text;
  }

  yaml(file: string, reader: YamlReader = "kustomize"): YamlFile {
    const key = `${reader} ${file}`;
    const known = this.#yaml.get(key);
    if (known !== undefined) return known;
    const read = this.#readYaml(file, reader);
    this.#yaml.set(key, read);
    return read;
  }

  #readYaml(file: string, reader: YamlReader): YamlFile {
    try {
      const text = this.text(file);
      // YAML forbids them, but the parser would read the file as one string, which is no manifest.
      if (text.includes("\0")) throw new Error("it has zero bytes; save it as UTF-8");
      if (reader === "kubectl" && isReadAlike(text)) return this.yaml(file);
      const read = this.#parsed?.get(reader + text) ?? readDocuments(text, 1, reader);
      this.#parsed?.set(reader + text, read);
      return read;
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      return { documents: [], problems: [{ line: 1, reason }] };
    }
  }

  /** Whether it is a template for Helm, Jinja or a similar tool. */
  isTemplate(file: string): boolean {
    return /\{\{|\{%|<%|\[%/.test(this.textOrEmpty(file)) || /\.(?:tpl|j2|tmpl)\./.test(file);
  }

  lineOf({ file, line, path }: Position): number {
    return path.length === 0 ? line : lineAt(this.textOrEmpty(file), line, path);
  }

  /** FILE:LINE */
  placeOf(position: Position): string {
    return this.place(position.file, this.lineOf(position));
  }

  /** All files below a folder, sorted; some folders are skipped. */
  filesBelow(folder: string, enter: (folder: string) => boolean = () => true): readonly string[] {
    return this.entries(folder).flatMap((entry) => {
      const path = join(folder, entry.name);
      if (entry.isDirectory()) {
        return SKIPPED.has(entry.name) || !enter(path) ? [] : this.filesBelow(path, enter);
      }
      return entry.isFile() || (entry.isSymbolicLink() && this.isFile(path)) ? [path] : [];
    });
  }

  entries(folder: string): readonly Dirent[] {
    return memoize(this.#entries, folder, () =>
      readdirSync(folder, { withFileTypes: true }).toSorted((left, right) =>
        left.name < right.name ? -1 : 1,
      ),
    );
  }
}

/** The closest parent folder with a `.git`. */
function findRepositoryRoot(path: string): string | undefined {
  for (let folder = path; ; folder = dirname(folder)) {
    if (existsSync(join(folder, ".git"))) return folder;
    if (dirname(folder) === folder) return undefined;
  }
}

export function isBelow(file: string, folder: string): boolean {
  return file.startsWith(folder) && file[folder.length] === "/";
}
