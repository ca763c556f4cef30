import { CastleError } from "../errors/castle-error.ts";
import { isFailure } from "../errors/failure.ts";
import type { JournalLine } from "./journal.ts";

/** A progress event of a long operation. `id` is stable (kebab-case), and `title` is for display. */
export type StepEvent = Unstamped<Exclude<JournalLine, { readonly type: "run-started" | "run-ended" }>>;

export type WarningEvent = Extract<StepEvent, { readonly type: "warning" }>;

type Unstamped<Line> = Line extends unknown ? Omit<Line, "at" | "elapsed"> : never;

/** Receives the events of one run: the terminal, the journal file, a test. */
export type Report = (event: StepEvent) => void;

/** Wraps a report so that its events become substeps of `parent`. */
export function asSubsteps(parent: string, report: Report): Report {
  return (event) => report(event.type === "started" ? { ...event, parent } : event);
}

export interface Step {
  readonly id: string;
  readonly title: string;
}

export interface StepResult {
  /** For display, such as "3 created". */
  readonly detail: string;
  /** The operation continues, but the step's work was deferred or failed, as `detail` says. It gets no check mark. */
  readonly incomplete?: boolean;
}

/**
 * Runs one step of an operation and reports its start, its end and its time. The work may return a `StepResult`;
 * its error is reported and rethrown.
 */
export async function runStep<T extends Partial<StepResult> | void>(
  report: Report,
  { id, title }: Step,
  work: () => Promise<T>,
): Promise<T> {
  const start = performance.now();
  const milliseconds = () => Math.round(performance.now() - start);
  report({ type: "started", id, title });
  try {
    const result = await work();
    const { detail, incomplete }: Partial<StepResult> = result ?? {};
    report({ type: "finished", id, milliseconds: milliseconds(), detail, ...(incomplete && { incomplete }) });
    return result;
  } catch (error) {
    const text = error instanceof CastleError ? `${error.code}: ${error.message}` : String(error);
    report({ type: "failed", id, milliseconds: milliseconds(), error: text });
    throw error;
  }
}

/** Waits for work that the caller can do without, and reports its failure as a warning. @throws unexpected errors */
export async function warnOnFailure(report: Report, work: Promise<unknown>): Promise<void> {
  try {
    await work;
  } catch (error) {
    if (!isFailure(error)) throw error;
    report({ type: "warning", message: error.message, hint: error.hint });
  }
}
