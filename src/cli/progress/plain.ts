import type { Report, StepEvent } from "../../support/journal/step.ts";
import { formatElapsed } from "../../support/format.ts";
import type { Output } from "../context.ts";

/** Milliseconds: shorter substeps are not logged. */
const MIN_LOGGED_MS = 1_000;
/** A step's progress is logged after this long without output. */
const MAX_SILENCE_MS = 60_000;

interface StartedStep {
  readonly title: string;
  readonly piece: boolean;
}

/** Progress without a terminal: a line for each start and end, and one a minute in between, without colors. */
export function createPlainProgress(output: Output, now = () => performance.now()): Report {
  let writtenAt = now();
  const write = (text: string) => {
    writtenAt = now();
    output.write(text);
  };
  const begun = new Map<string, StartedStep>();
  const of = (id: string): StartedStep => begun.get(id) ?? { title: id, piece: false };
  return (event) => {
    switch (event.type) {
      case "started":
        begun.set(event.id, { title: event.title, piece: event.parent !== undefined });
        if (event.parent === undefined) write(`… ${event.title}\n`);
        return;
      case "progress":
        if (event.message !== "" && now() - writtenAt >= MAX_SILENCE_MS) write(`  … ${event.message}\n`);
        return;
      case "finished": {
        const line = formatFinished(event, of(event.id));
        if (line !== undefined) write(line);
        return;
      }
      case "skipped":
        write(`- ${event.title}: ${event.reason}\n`);
        return;
      case "failed":
        write(`✗ ${of(event.id).title} ${formatElapsed(event.milliseconds)}\n`);
        return;
      case "warning":
        write(`! ${event.message}${event.hint === undefined ? "" : `\n  ${event.hint}`}\n`);
        return;
      default:
        event satisfies never;
    }
  };
}

function formatFinished(
  { milliseconds, detail, incomplete }: Extract<StepEvent, { type: "finished" }>,
  { title, piece }: StartedStep,
): string | undefined {
  const rest = `${formatElapsed(milliseconds)}${detail === undefined ? "" : ` (${detail})`}\n`;
  if (incomplete) return `! ${title}: incomplete ${rest}`;
  if (!piece) return `✓ ${title} ${rest}`;
  return milliseconds < MIN_LOGGED_MS ? undefined : `  · ${title} ${rest}`;
}
