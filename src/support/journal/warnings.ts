import type { Report, StepEvent } from "./step.ts";

export type Warning = Pick<Extract<StepEvent, { type: "warning" }>, "message" | "hint">;

/** Passes all events on, and collects the warnings so that a long run can repeat them at its end. */
export function collectWarnings(report: Report): {
  readonly report: Report;
  readonly warnings: readonly Warning[];
} {
  const warnings: Warning[] = [];
  return {
    warnings,
    report: dropRepeatedWarnings((event) => {
      if (event.type === "warning") {
        const { message, hint } = event;
        warnings.push({ message, ...(hint === undefined ? {} : { hint }) });
      }
      report(event);
    }),
  };
}

/** Several steps of a command may find the same problem. */
export function dropRepeatedWarnings(report: Report): Report {
  const seen = new Set<string>();
  return (event) => {
    if (event.type === "warning") {
      const text = `${event.message}\n${event.hint}`;
      if (seen.has(text)) return;
      seen.add(text);
    }
    report(event);
  };
}
