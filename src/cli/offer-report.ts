import type { FailedCommand } from "../features/report/failure-record.ts";
import { CastleError } from "../support/errors/castle-error.ts";
import type { CommandLine } from "./context.ts";

/** Records a failure if that is possible. @returns the error to print; an unexpected one then points to the report */
export async function offerReport(
  context: CommandLine,
  flags: object,
  failed: FailedCommand,
): Promise<CastleError> {
  const { error } = failed;
  // A command that writes a report must not replace its subject.
  if (!("file" in flags) || ("report" in flags && flags.report !== undefined)) return error;
  const isRecorded = await import("../features/report/failure-record.ts")
    .then(({ recordFailure }) => recordFailure({ ...context, report: () => {} }, String(flags.file), failed))
    .catch(() => false);
  if (!isRecorded || error.code !== "command/unexpected") return error;
  const { message, cause, details, exitCode: exit } = error;
  const hint = "this is a bug in castle; to write a bug report, run castle doctor --report report.md";
  return new CastleError(error.code, { message, hint, cause, details, exit });
}
