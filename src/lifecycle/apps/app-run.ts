import { CastleError } from "../../errors/castle-error.ts";
import type { Repository } from "../../gitops/repository.ts";
import { runStep, type Step, type StepResult } from "../../journal/step.ts";
import type { KubernetesApi } from "../../kubernetes/api.ts";
import type { CastleRun } from "../castle-run.ts";
import { poll } from "../../support/poll.ts";

/** The context for adding or removing an application. */
export interface AppRun
  extends Pick<CastleRun, "castle" | "infrastructure" | "store" | "report" | "now" | "timeout" | "signal"> {
  readonly name: string;
  /** PATH/apps/NAME */
  readonly folder: string;
  readonly api: KubernetesApi;
  readonly repository: Repository;
  readonly dryRun: boolean;
  /** Asks before something is replaced or deleted, and throws if the answer is no. */
  readonly confirm: (what: string) => Promise<void>;
}

/**
 * Runs a step that repeats a check until it has a result.
 * @param check returns a progress message until it is done
 * @throws CastleError app/timed-out
 */
export function waitInStep<T extends StepResult>(
  { name, report, timeout, signal }: Pick<AppRun, "name" | "report" | "timeout" | "signal">,
  step: Step,
  check: () => Promise<T | string>,
): Promise<T> {
  let message = "";
  const attempt = async () => {
    const result = await check().catch((error: unknown) => {
      if (error instanceof CastleError && error.code === "kubernetes/unreachable") return error.message;
      throw error;
    });
    if (typeof result !== "string") return result;
    if (result !== message) report({ type: "progress", id: step.id, message: result.replace(/\s+/g, " ") });
    message = result;
    return undefined;
  };
  const onTimeout = () =>
    new CastleError("app/timed-out", {
      message: `Still waiting for ${name} after ${timeout / 1_000} s: ${message}`,
      hint: "run castle doctor to find the cause, or run the same command again to keep waiting",
    });
  return runStep(report, step, () =>
    poll(attempt, { interval: 400, maxInterval: 1_000, timeout, signal, onTimeout }),
  );
}
