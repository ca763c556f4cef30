import { CastleError } from "../../../support/errors/castle-error.ts";
import type { ExitCode } from "../../../support/errors/exit-code.ts";
import { type Report, runStep, type StepResult } from "../../../support/journal/step.ts";
import type { PhaseTime } from "../documents.ts";
import type { Delivery } from "./delivery.ts";

/** The phases of a publication, with the exit code for an error in each. */
const PHASE_EXIT = {
  source: 10,
  build: 20,
  registry: 30,
  gitops: 40,
  rollout: 50,
  proof: 60,
} as const satisfies Record<string, ExitCode>;

type Phase = keyof typeof PHASE_EXIT;

/** The state of a release so far; every error message ends with it. */
class ReleaseProgress {
  /** Tag of the previous live release, if it is known. */
  live: string | undefined;
  /** The pushed image, once the registry has its tag. */
  pushed: string | undefined;
  /** The commit in the GitOps repository, once it is there. */
  committed: string | undefined;
  /** Every pod serves it; a remaining error concerns the way to them. */
  isServed = false;
  readonly #release: string;

  constructor(release: string) {
    this.#release = release;
  }

  /** One or two sentences for people. */
  text(): string {
    const before = `${this.live ?? "whatever was live"} stays live`;
    if (this.isServed) return `${this.#release} is live: every pod serves it`;
    if (this.committed !== undefined) {
      return `${this.#release} is committed (${this.committed.slice(0, 12)}), not verified: the cluster may still be serving ${this.live ?? "the previous content"}`;
    }
    if (this.pushed !== undefined) {
      return `${this.#release} is in the registry but not in the GitOps repository: ${before}`;
    }
    return `${this.#release} is not live and nothing was changed: ${before}`;
  }
}

interface PhaseStep {
  readonly phase: Phase;
  readonly step: string;
  readonly title: string;
}

export const REGISTRY_STEP: PhaseStep = { phase: "registry", step: "registry", title: "Registry" };
export const GITOPS_STEP: PhaseStep = { phase: "gitops", step: "gitops", title: "GitOps repository" };

/** Runs the phases of a publication: reports and times each, and adds phase and state to their errors. */
export class DeliveryRun {
  readonly times: PhaseTime[];
  readonly progress: ReleaseProgress;
  readonly report: Report;

  readonly #signal: AbortSignal;
  readonly #started = performance.now();

  /** @param release its name for people @param times of the run that this one continues with another release */
  constructor(
    { report, signal }: Pick<Delivery, "report" | "signal">,
    release: string,
    times: PhaseTime[] = [],
  ) {
    this.times = times;
    this.report = report;
    this.#signal = signal;
    this.progress = new ReleaseProgress(release);
  }

  /** Since the run began. */
  get milliseconds(): number {
    return Math.round(performance.now() - this.#started);
  }

  /** @throws CastleError with the phase's exit code and what is live */
  async phase<T extends Partial<StepResult> | undefined>(
    { phase, step, title }: PhaseStep,
    work: () => Promise<T>,
  ): Promise<T> {
    const start = performance.now();
    const took = () => Math.round(performance.now() - start);
    try {
      const result = await runStep(this.report, { id: `publish-${step}`, title }, work);
      const outcome = result?.incomplete === true ? "skipped" : "done";
      this.times.push({ phase, step, milliseconds: took(), outcome, detail: result?.detail });
      return result;
    } catch (error) {
      this.times.push({ phase, step, milliseconds: took(), outcome: "failed" });
      throw this.failed(error, phase);
    }
  }

  skip({ phase, step, title }: PhaseStep, reason: string): void {
    this.report({ type: "skipped", id: `publish-${step}`, title, reason });
    this.times.push({ phase, step, milliseconds: 0, outcome: "skipped", detail: reason });
  }

  /** For work whose errors belong to another phase than the current one. */
  within<T>(phase: Phase, work: Promise<T>): Promise<T> {
    return work.catch((error: unknown) => Promise.reject(this.failed(error, phase)));
  }

  /** Adds to an error the exit code of its phase and what is live. */
  failed(error: unknown, phase: Phase): CastleError {
    if (error instanceof CastleError && error.details["phase"] !== undefined) return error;
    const known = this.#known(error);
    return new CastleError(known.code, {
      message: `${known.message}\n${this.progress.text()}`,
      ...(known.hint === undefined ? {} : { hint: known.hint }),
      cause: error,
      details: { ...known.details, phase, standing: this.progress.text(), phases: this.times },
      // An interruption has the same exit code in all phases.
      ...(known.code === "command/interrupted" ? {} : { exit: PHASE_EXIT[phase] }),
    });
  }

  #known(error: unknown): CastleError {
    // After an interruption, all errors are its result.
    if (this.#signal.aborted) {
      return new CastleError("command/interrupted", {
        message: "Interrupted",
        hint: "run the same command again to continue",
        cause: error,
      });
    }
    if (error instanceof CastleError) return error;
    return new CastleError("command/unexpected", {
      message: error instanceof Error ? `${error.name}: ${error.message}` : String(error),
      hint: "this is a bug in castle; set CASTLE_DEBUG=1 for a stack trace",
      cause: error,
    });
  }
}
