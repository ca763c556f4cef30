import { CastleError } from "../../support/errors/castle-error.ts";
import { type Observation, waitForFlux } from "../../clients/flux/wait.ts";
import type { Repository } from "../../clients/git/repository.ts";
import { runStep, type Step, type StepResult } from "../../support/journal/step.ts";
import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import type { Effect } from "../../cluster/infrastructure/effects.ts";

/** The context for adding or removing an application. */
export interface AppRun
  extends Pick<CastleRun, "castle" | "infrastructure" | "store" | "report" | "now" | "timeout" | "signal"> {
  readonly name: string;
  /** PATH/apps/NAME */
  readonly folder: string;
  readonly api: KubernetesApi;
  readonly repository: Repository;
  readonly dryRun: boolean;
  /** Shows the plan and, unless this is a dry run, asks before something is replaced or deleted. */
  readonly approve: (effects: readonly Effect[], question: string | undefined) => Promise<void>;
}

/**
 * Runs a step that waits, and reports its messages as progress.
 * @throws CastleError app/timed-out
 */
export function waitInStep<T extends StepResult>(
  { name, report, timeout, signal }: Pick<AppRun, "name" | "report" | "timeout" | "signal">,
  step: Step,
  observe: () => Promise<Observation<T>>,
): Promise<T> {
  const onProgress = (message: string) =>
    report({ type: "progress", id: step.id, message: message.replace(/\s+/g, " ") });
  const onTimeout = (message = "") =>
    new CastleError("app/timed-out", {
      message: `Still waiting for ${name} after ${timeout / 1_000} s: ${message}`,
      hint: "run castle doctor to find the cause, or run the same command again to keep waiting",
    });
  return runStep(report, step, () =>
    waitForFlux(observe, { interval: 400, maxInterval: 1_000, timeout, signal, onProgress, onTimeout }),
  );
}
