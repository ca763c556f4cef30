import type { Report, StepEvent } from "./step.ts";

export type Warning = Pick<Extract<StepEvent, { type: "warning" }>, "message" | "hint">;

/** Passes events on, and collects the warnings. Several steps may find the same problem, so each passes only once. */
export function collectWarnings(report: Report): {
  readonly report: Report;
  readonly warnings: readonly Warning[];
} {
  const warnings: Warning[] = [];
  return {
    warnings,
    report: (event) => {
      if (event.type === "warning") {
        const { message, hint } = event;
        if (warnings.some((seen) => seen.message === message && seen.hint === hint)) return;
        warnings.push({ message, ...(hint === undefined ? {} : { hint }) });
      }
      report(event);
    },
  };
}
