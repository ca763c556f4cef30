import { relative } from "node:path";
import type { UnseenObjects } from "../objects/input.ts";
import { type BuiltObject, copyFields, nameOf } from "./objects.ts";
import type { SourceFiles } from "./source-files.ts";

/** Why a build fails. */
export interface BuildProblem {
  /** FILE:LINE */
  readonly place: string;
  readonly message: string;
  readonly fix?: string | undefined;
  /** The program that reported it, with its version. */
  readonly program?: string;
  /** castle could not read or build it. It may still be valid. */
  readonly unread?: true;
  /** The path whose objects the build lacks, relative to the repository. */
  readonly missing?: string | undefined;
  /** kustomize rejects it, but Flux does not. */
  readonly isTolerated?: boolean;
}

/** For a patch whose target is not in the build. */
export const PATCH_FIX = "specify an existing object, or remove the patch";

/** What a cluster would receive from one folder. */
export interface Build {
  readonly objects: readonly BuiltObject[];
  readonly problems: readonly BuildProblem[];
  /** Sources of further objects, such as charts and remote bases. */
  readonly unseen: readonly UnseenObjects[];
}

export function listUnreadable(files: SourceFiles, file: string): readonly BuildProblem[] {
  return files.yaml(file).problems.map(({ line, reason }) => ({
    place: files.place(file, line),
    message: `cannot be read: ${reason}`,
    unread: true,
  }));
}

/** Argo CD applies the files of a plain folder without kustomize, and skips documents that are not objects. */
export function readDirectory(
  files: SourceFiles,
  folder: string,
  includes: (path: string) => boolean,
): Build {
  const found = files.filesBelow(folder).filter((file) => includes(relative(folder, file)));
  const objects = found
    .flatMap((file) => files.objects(file, "kubectl"))
    .filter((object) => nameOf(object) !== "")
    .map((object) => ({ ...object, body: copyFields(object.body) }));
  return { objects, problems: found.flatMap((file) => listUnreadable(files, file)), unseen: [] };
}
