import { basename, dirname, isAbsolute, join } from "node:path";
import { isMapping } from "./config-tree.ts";
import { type SpecProblem, formatPath, isConfidential, type Path } from "./problem.ts";
import type { Place, SpecDocument } from "./document.ts";
import type { SpecFiles, ReferencedFile, UnreadableFile } from "./references.ts";

export interface ProblemText {
  readonly message: string;
  readonly hint?: string | undefined;
  /** Whether the error is in the key or in the value. */
  readonly part?: "key" | "value";
}

/**
 * A spec during validation. A value with an error reads as undefined afterward, so later checks skip it instead of
 * reporting follow-on errors.
 */
export class Draft {
  readonly #file: string;
  readonly #document: SpecDocument;
  readonly #broken: Path[] = [];
  readonly #problems: SpecProblem[] = [];
  readonly #files: SpecFiles;
  #lacksPatch = false;
  /** The names of the files that were asked for. */
  readonly references = new Set<string>();

  constructor(document: SpecDocument, file: string, files: SpecFiles = new Map()) {
    this.#files = files;
    this.#document = document;
    this.#file = file;
    for (const problem of document.problems) this.problemAt(problem, problem.path ?? [], problem);
  }

  /** In the order of the file. */
  get problems(): readonly SpecProblem[] {
    return [...this.#problems].sort(
      (one, other) =>
        one.file.localeCompare(other.file) || one.line - other.line || one.column - other.column,
    );
  }

  problem(path: Path, text: ProblemText): void {
    this.problemAt(this.#document.place(path, text.part), path, text);
    this.markBroken(path);
  }

  /** A problem whose place is known already: one of the YAML itself. */
  problemAt(place: Place, path: Path, text: ProblemText): void {
    this.#add(this.#file, path, { ...text, ...place }, isConfidential(path));
    if (path.length > 0) this.markBroken(path);
  }

  /** A problem in the file that is named at this path. */
  problemIn(name: string, path: Path, problem: Place & ProblemText): void {
    this.#add(isAbsolute(name) ? name : join(dirname(this.#file), name), path, problem, true);
    this.markBroken(path);
  }

  /** A problem whose line may contain a secret. */
  problemUnquoted(path: Path, text: ProblemText): void {
    this.problemIn(basename(this.#file), path, { ...text, ...this.#document.place(path) });
  }

  openFile(name: string): ReferencedFile | UnreadableFile | undefined {
    this.references.add(name);
    return this.#files.get(name);
  }

  get files(): SpecFiles {
    return this.#files;
  }

  /** Whether some patches or Helm values are unknown. */
  get hasLockedFiles(): boolean {
    return (
      this.#lacksPatch || [...this.#files].some(([name, file]) => "locked" in file && !name.startsWith("${"))
    );
  }

  /** A whole patch is a value that is not available. */
  markPatchUnknown(): void {
    this.#lacksPatch = true;
  }

  value(path: Path): unknown {
    return this.#read(path, undefined);
  }

  /** Nothing at, above or below this path is read anymore. */
  markBroken(path: Path): void {
    this.#broken.push(path);
  }

  isIntact(path: Path): boolean {
    return !this.#broken.some((broken) => startsWith(broken, path) || startsWith(path, broken));
  }

  /** Whether this path has a value, valid or not. */
  has(path: Path): boolean {
    return this.#at(path) !== undefined;
  }

  /** Whether nothing is written here, and no problem can be the reason. */
  isAbsent(path: Path): boolean {
    return !this.has(path) && this.isIntact(path);
  }

  text(path: Path, fallback?: string): string | undefined {
    const value = this.#read(path, fallback);
    return typeof value === "string" ? value : undefined;
  }

  number(path: Path, fallback?: number): number | undefined {
    const value = this.#read(path, fallback);
    return typeof value === "number" ? value : undefined;
  }

  is(path: Path, value: boolean): boolean {
    return this.#read(path, undefined) === value;
  }

  texts(path: Path, fallback?: readonly string[]): readonly string[] | undefined {
    const value = this.#read(path, fallback);
    return Array.isArray(value) ? value.filter((item) => typeof item === "string") : undefined;
  }

  /** How many items the list has; 0 when it is absent or broken. */
  count(path: Path): number {
    const value = this.#at(path);
    return Array.isArray(value) ? value.length : 0;
  }

  keys(path: Path): readonly string[] {
    const value = this.#at(path);
    return isMapping(value) ? Object.keys(value) : [];
  }

  #add(
    file: string,
    path: Path,
    { line, column, message, hint }: Place & ProblemText,
    isSecret: boolean,
  ): void {
    this.#problems.push({
      file,
      line,
      column,
      path: formatPath(path),
      message,
      ...(hint && { hint }),
      ...(isSecret && { confidential: true }),
    });
  }

  #read(path: Path, fallback: unknown): unknown {
    return this.isIntact(path) ? (this.#at(path) ?? fallback) : undefined;
  }

  #at(path: Path): unknown {
    return path.reduce<unknown>((value, step) => {
      if (Array.isArray(value)) return typeof step === "number" ? value[step] : undefined;
      return isMapping(value) && Object.hasOwn(value, step) ? value[step] : undefined;
    }, this.#document.value);
  }
}

function startsWith(path: Path, start: Path): boolean {
  return start.every((step, index) => path[index] === step);
}
