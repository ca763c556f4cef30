import { CastleError } from "../errors/castle-error.ts";
import { isFailure } from "../errors/failure.ts";

/** A progress event of a long operation. `id` is stable (kebab-case), and `title` is for display. */
export type StepEvent =
  | {
      readonly type: "started";
      readonly id: string;
      readonly title: string;
      /** The id of the parent step. */
      readonly parent?: string;
    }
  | {
      readonly type: "progress";
      readonly id: string;
      readonly message: string;
      readonly done?: number;
      readonly total?: number;
    }
  | {
      readonly type: "finished";
      readonly id: string;
      readonly milliseconds: number;
      readonly detail?: string;
      readonly incomplete?: true;
    }
  | { readonly type: "skipped"; readonly id: string; readonly title: string; readonly reason: string }
  | { readonly type: "failed"; readonly id: string; readonly milliseconds: number; readonly error: string }
  | { readonly type: "warning"; readonly message: string; readonly hint?: string };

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
export async function runStep<T extends Partial<StepResult> | undefined>(
  report: Report,
  { id, title }: Step,
  work: () => Promise<T>,
): Promise<T> {
  const start = performance.now();
  const milliseconds = () => Math.round(performance.now() - start);
  report({ type: "started", id, title });
  try {
    const result = await work();
    const detail = result?.detail;
    report({
      type: "finished",
      id,
      milliseconds: milliseconds(),
      ...(detail === undefined ? {} : { detail }),
      ...(result?.incomplete === true ? { incomplete: true } : {}),
    });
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
    const { message, hint } = error;
    report({ type: "warning", message, ...(hint === undefined ? {} : { hint }) });
  }
}
