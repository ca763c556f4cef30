import type { UnseenObjects } from "../disease.ts";
import type { BuiltObject } from "./objects.ts";
import type { SourceFiles } from "./source-files.ts";

/** Why a build fails. */
export interface BuildFault {
  /** FILE:LINE */
  readonly place: string;
  readonly message: string;
  readonly fix?: string | undefined;
  /** The program that reported it, with its version. */
  readonly program?: string;
  /** castle could not read or build it. It may still be valid. */
  readonly unread?: true;
  /** kustomize rejects it, but Flux does not. */
  readonly isTolerated?: boolean;
}

/** What a cluster would receive from one folder. */
export interface Build {
  readonly objects: readonly BuiltObject[];
  readonly faults: readonly BuildFault[];
  /** Sources of further objects, such as charts and remote bases. */
  readonly unseen: readonly UnseenObjects[];
}

export function listUnreadable(files: SourceFiles, file: string): readonly BuildFault[] {
  return files.yaml(file).faults.map(({ line, reason }) => ({
    place: files.place(file, line),
    message: `cannot be read: ${reason}`,
    unread: true,
  }));
}
