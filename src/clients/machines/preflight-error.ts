import { CastleError } from "../../support/errors/castle-error.ts";
import type { PreflightFault } from "./plan.ts";

export function preflightError(
  faults: readonly PreflightFault[],
  outcome = "Nothing has been changed",
): CastleError {
  const lines = faults.map((fault) => `- ${fault.message}\n  ${fault.hint.replaceAll("\n", "\n  ")}`);
  return new CastleError("infra/preflight", {
    message: `the hypervisor is not ready (${faults.length} ${faults.length === 1 ? "problem" : "problems"}):\n${lines.join("\n")}\n${outcome}`,
    hint: "correct these and run the same command again",
    details: { faults },
  });
}
