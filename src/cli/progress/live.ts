import type { Report, StepEvent } from "../../support/journal/step.ts";
import { formatElapsed } from "../../support/format.ts";
import type { Output } from "../context.ts";
import { createPaint, type Paint, SHOW_CURSOR, truncateToWidth } from "./terminal.ts";

const FRAMES = ["⠋", "⠙", "⠹", "⠸", "⠼", "⠴", "⠦", "⠧", "⠇", "⠏"];
const BAR_WIDTH = 20;
/** Milliseconds between two frames. */
const REDRAW_INTERVAL_MS = 100;
const HIDE_CURSOR = "\u001B[?25l";

interface Running {
  readonly title: string;
  readonly parent: string | undefined;
  readonly since: number;
  message: string;
  share: number | undefined;
}

interface LiveProgress {
  readonly report: Report;
  /** Removes the live lines and restores the cursor. */
  stop(): void;
  /** Removes them for the duration of the work, and holds events back. */
  readonly pause: <T>(work: () => Promise<T>) => Promise<T>;
}

/**
 * Progress on a terminal: running steps with their times at the bottom, each with its substeps, and finished steps
 * above.
 */
export function createLiveProgress(output: Output, { color }: { readonly color: boolean }): LiveProgress {
  const paint = createPaint(color);
  const running = new Map<string, Running>();
  let drawn = 0;
  let frame = 0;
  let timer: NodeJS.Timeout | undefined;

  /** One write for each frame, which clears each line separately, so that nothing flickers. */
  const draw = (settled = "") => {
    const width = output.columns ?? 80;
    const spinner = FRAMES[frame] ?? "";
    const lines = layoutSteps(running).map((step) =>
      truncateToWidth(runningLine({ ...step, spinner }, paint), width - 1),
    );
    const up = drawn === 0 ? "" : `\u001B[${drawn}A`;
    output.write(
      `${up}${settled.replaceAll("\n", "\u001B[K\n")}${lines.map((line) => `${line}\u001B[K\n`).join("")}\u001B[0J`,
    );
    drawn = lines.length;
  };
  const begin = () => {
    if (timer !== undefined) return;
    output.write(HIDE_CURSOR);
    timer = setInterval(() => {
      frame = (frame + 1) % FRAMES.length;
      draw();
    }, REDRAW_INTERVAL_MS);
    timer.unref();
  };
  const rest = () => {
    if (timer === undefined) return;
    clearInterval(timer);
    timer = undefined;
    output.write(SHOW_CURSOR);
  };

  let held: StepEvent[] | undefined;
  const progress: LiveProgress = {
    pause: async (work) => {
      const steps = [...running];
      progress.stop();
      const events: StepEvent[] = (held = []);
      try {
        return await work();
      } finally {
        held = undefined;
        for (const [id, step] of steps) running.set(id, step);
        if (steps.length > 0) begin();
        for (const event of events) progress.report(event);
      }
    },
    report: (event) => {
      if (held?.push(event) !== undefined) return;
      const step = "id" in event ? running.get(event.id) : undefined;
      switch (event.type) {
        case "progress":
          if (step === undefined) return;
          step.message = event.message;
          step.share = progressFraction(event);
          return;
        case "started":
          running.set(event.id, {
            title: event.title,
            parent: event.parent,
            since: performance.now(),
            message: "",
            share: undefined,
          });
          begin();
          return draw();
        case "finished":
        case "failed":
        case "skipped":
        case "warning": {
          if ("id" in event) running.delete(event.id);
          const piece = step?.parent !== undefined && event.type === "finished" && !event.incomplete;
          draw(piece ? "" : settledLine(event, step?.title ?? "", paint));
          if (running.size === 0) rest();
          return;
        }
        default:
          event satisfies never;
      }
    },
    stop: () => {
      running.clear();
      if (drawn > 0) draw();
      rest();
    },
  };
  return progress;
}

type PlacedStep = Running & { readonly depth: 0 | 1 };

/**
 * Running steps in order of their start, each followed by its substeps. A substep without a running parent is shown as
 * a step.
 */
function layoutSteps(running: ReadonlyMap<string, Running>): readonly PlacedStep[] {
  const all = [...running.entries()];
  const isPiece = ({ parent }: Running) => parent !== undefined && running.has(parent);
  return all
    .filter(([, step]) => !isPiece(step))
    .flatMap(([id, step]): PlacedStep[] => [
      { ...step, depth: 0 },
      ...all.flatMap(([, piece]) => (piece.parent === id ? { ...piece, depth: 1 as const } : [])),
    ]);
}

function progressFraction({ done, total }: Extract<StepEvent, { type: "progress" }>): number | undefined {
  return done === undefined || total === undefined || total <= 0 ? undefined : Math.min(done / total, 1);
}

function runningLine(
  { title, since, message, share, depth, spinner }: PlacedStep & { spinner: string },
  { dim, cyan }: Paint,
): string {
  const filled = share === undefined ? 0 : Math.round(share * BAR_WIDTH);
  const bar = share === undefined ? "" : ` ${"█".repeat(filled)}${dim("░".repeat(BAR_WIDTH - filled))}`;
  const time = dim(formatElapsed(performance.now() - since));
  const words = message === "" ? "" : ` ${dim(message)}`;
  if (depth === 1) return `  ${dim("·")} ${dim(title)} ${time}${bar}${words}`;
  return `${cyan(spinner)} ${title} ${time}${bar}${words}`;
}

type Settled = Extract<StepEvent, { type: "finished" | "failed" | "skipped" | "warning" }>;

function settledLine(event: Settled, title: string, { green, red, yellow, dim }: Paint): string {
  switch (event.type) {
    case "finished": {
      const detail = event.detail === undefined ? "" : ` ${dim(event.detail)}`;
      const outcome = event.incomplete ? `${yellow("!")} ${title}: incomplete` : `${green("✓")} ${title}`;
      return `${outcome} ${dim(formatElapsed(event.milliseconds))}${detail}\n`;
    }
    case "failed":
      return `${red("✗")} ${title} ${dim(formatElapsed(event.milliseconds))}\n`;
    case "skipped":
      return `${dim("-")} ${event.title} ${dim(event.reason)}\n`;
    case "warning":
      return `${yellow("!")} ${event.message}${event.hint === undefined ? "" : `\n  ${dim(event.hint)}`}\n`;
    default:
      return event satisfies never;
  }
}
