import { CastleError } from "../../../support/errors/castle-error.ts";
import type { ErrorCode } from "../../../support/errors/catalogue.ts";

/** A reason why a repository cannot be published as it is. */
export interface SourceProblem {
  readonly code: Extract<ErrorCode, `source/${string}`>;
  readonly message: string;
  /** The command that fixes it. */
  readonly hint: string;
  readonly paths?: readonly string[];
  readonly cause?: unknown;
}

const MAX_SHOWN_PATHS = 10;

/** "a, b and 3 more" */
export function formatPaths(paths: readonly string[]): string {
  const more = paths.length - MAX_SHOWN_PATHS;
  return paths.slice(0, MAX_SHOWN_PATHS).join(", ") + (more > 0 ? ` and ${more} more` : "");
}

/** Combines all problems into one error with the code of the first. */
export function sourceError(
  folder: string,
  problems: readonly [SourceProblem, ...SourceProblem[]],
): CastleError {
  const [first] = problems;
  return new CastleError(first.code, {
    message: `Cannot publish from ${folder}: ${problems.map(({ message }) => message).join("; ")}. Nothing was built or pushed`,
    hint: problems.map(({ hint }) => hint).join("; "),
    cause: first.cause,
    details: {
      folder,
      faults: problems.map(({ code, message, hint, paths }) => ({ code, message, hint, paths })),
    },
  });
}
