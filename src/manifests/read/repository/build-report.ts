import { join, relative } from "node:path";
import type { RuleFinding } from "../finding.ts";
import { openCommand } from "../remedy.ts";
import type { App } from "./app.ts";
import type { Build } from "./build.ts";
import type { SourceFiles } from "./source-files.ts";

/** Collects the findings of a repository's builds. */
export class BuildReport {
  readonly #files: SourceFiles;
  readonly #diagnoses = new Map<string, RuleFinding>();
  readonly #unread = new Set<string>();

  constructor(files: SourceFiles) {
    this.#files = files;
  }

  list(): { diagnoses: readonly RuleFinding[]; unread: readonly string[] } {
    return {
      diagnoses: [...this.#diagnoses]
        .toSorted(([one], [other]) => one.localeCompare(other, "en", { numeric: true }))
        .map(([, one]) => one),
      unread: [...this.#unread].toSorted(),
    };
  }

  /** @param root the subfolder in which the path does exist */
  addMissingPath(
    { name, path, origin, pathField }: App,
    severity: RuleFinding["severity"],
    root?: string,
  ): void {
    const folder = join(this.#files.root, path);
    if (this.#files.isInSubmodule(folder)) return;
    const near = root === undefined ? this.#files.findSimilar(folder) : join(root, path);
    const place = this.#files.placeOf({ ...origin, path: pathField });
    this.#add(place, {
      severity,
      object: name,
      message:
        root !== undefined
          ? `its path ${path} works only if ${this.#files.show(root)} is the root of a repository`
          : `its path ${path} is not in the repository, so nothing is deployed`,
      evidence: [`${place}: path ${path}`, `there is no folder ${this.#files.show(folder)}`],
      fix:
        near === undefined
          ? "specify a folder of the repository"
          : `did you mean ./${relative(this.#files.root, near)}?`,
    });
  }

  addProblems({ problems }: Build, name: string, severity: RuleFinding["severity"]): void {
    for (const { place, message, fix, unread, program, isTolerated = false } of problems) {
      if (unread === true) {
        this.#unread.add(`${place} ${message}`);
        continue;
      }
      const effect = isTolerated
        ? `kustomize rejects this; ${name} silently drops or converts the value`
        : `${name} fails to build, so none of its objects are deployed`;
      this.#add(place, {
        severity: isTolerated ? "warning" : severity,
        object: place.replace(/:\d+$/, ""),
        message,
        evidence: [`${place}: ${effect}`, ...(program === undefined ? [] : [`reported by ${program}`])],
        ...(fix === undefined ? {} : { fix }),
      });
    }
  }

  /** Several builds can fail at the same place. Which one is reported must not depend on which finishes first. */
  #add(place: string, found: Omit<RuleFinding, "disease">): void {
    const key = `${place} ${found.message}`;
    const known = this.#diagnoses.get(key);
    if (known && `${known.severity} ${known.evidence[0]}` <= `${found.severity} ${found.evidence[0]}`) return;
    this.#diagnoses.set(key, { disease: "kustomize-build", ...found, command: openCommand(place) });
  }
}
