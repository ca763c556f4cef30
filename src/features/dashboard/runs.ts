import type { JournalLine } from "../../support/journal/journal.ts";
import type { DashboardRun, DashboardStep } from "./documents.ts";

interface RunContext {
  /** Names of the cluster's nodes. */
  readonly nodes: readonly string[];
  readonly isAlive: (run: UnfinishedRun) => boolean;
  /** The command that resumes the interrupted operation, if one was recorded. */
  readonly resume?: string;
}

/** A run that is active or was killed. */
export interface UnfinishedRun {
  readonly pid: number;
  /** ISO 8601 */
  readonly started: string;
}

interface JournalRun extends UnfinishedRun {
  readonly lines: JournalLine[];
}

function splitRuns(lines: readonly JournalLine[]): readonly JournalRun[] {
  const runs: JournalRun[] = [];
  for (const line of lines) {
    if (line.type === "run-started") runs.push({ lines: [line], pid: line.pid, started: line.at });
    else runs.at(-1)?.lines.push(line);
  }
  return runs;
}

/** The lines without those of the newest runs. */
export function dropNewestRuns(lines: readonly JournalLine[], count: number): readonly JournalLine[] {
  return splitRuns(lines)
    .slice(0, -count)
    .flatMap((run) => run.lines);
}

export function listUnfinished(lines: readonly JournalLine[]): readonly UnfinishedRun[] {
  return splitRuns(lines).filter((run) => run.lines.at(-1)?.type !== "run-ended");
}

/** Finds the active run. It may not be the newest, because publishing can overlap with another run. */
export function findRunning(runs: readonly DashboardRun[] = []): DashboardRun | undefined {
  return runs.find(({ state }) => state === "running");
}

/** Commands that resume when they are repeated without arguments. */
const REPEATABLE = new Set(["up", "rebuild", "reset", "down", "upgrade", "publish"]);

/** Reconstructs the runs from their journals, newest first. */
export function describeRuns(
  lines: readonly JournalLine[],
  { nodes, isAlive, resume }: RunContext,
): readonly DashboardRun[] {
  const durations = new Map<string, number>();
  const described = splitRuns(lines).flatMap(({ lines, ...run }): DashboardRun | [] => {
    const [first] = lines;
    const last = lines.at(-1);
    if (first?.type !== "run-started" || last === undefined) return [];
    const expected = durations.get(first.verb);
    const ended = last.type === "run-ended" ? last : undefined;
    if (ended?.outcome === "done") durations.set(first.verb, ended.elapsed / 1000);
    const state = ended?.outcome ?? (isAlive(run) ? "running" : "killed");
    const next = resume ?? (REPEATABLE.has(first.verb) ? `castle ${first.verb}` : undefined);
    const warnings = lines
      .filter((line) => line.type === "warning")
      .map(({ message, hint }) => ({ message, hint }));
    return {
      verb: first.verb,
      started: first.at,
      state,
      ended: ended?.at,
      error: ended?.error,
      expected,
      ...(next === undefined || state === "running" || state === "done" ? {} : { resume: next }),
      ...(warnings.length === 0 ? {} : { warnings }),
      steps: describeSteps(lines, nodes),
    };
  });
  return described.toReversed();
}

function describeSteps(lines: readonly JournalLine[], nodes: readonly string[]): readonly DashboardStep[] {
  const steps = new Map<string, DashboardStep>();
  const change = (id: string, more: Partial<DashboardStep>) => {
    const step = steps.get(id);
    if (step !== undefined) steps.set(id, { ...step, ...more });
  };
  for (const line of lines) {
    if (line.type === "started" || line.type === "skipped") {
      const { id, title, at } = line;
      const node = nodes.find((name) => id.endsWith(name) || title.startsWith(`${name}:`));
      steps.set(id, {
        id,
        title: node === undefined ? title : title.replace(`${node}: `, ""),
        state: line.type === "started" ? "running" : "skipped",
        started: at,
        ...(line.type === "skipped" ? { message: line.reason } : {}),
        node,
      });
    } else if (line.type === "progress") {
      const { id, message, done, total } = line;
      change(id, {
        message,
        ...(done === undefined || total === undefined ? {} : { done, total }),
      });
    } else if (line.type === "finished") {
      const { id, milliseconds, detail = "" } = line;
      change(id, { state: line.incomplete === true ? "skipped" : "done", milliseconds, message: detail });
    } else if (line.type === "failed") {
      change(line.id, { state: "failed", milliseconds: line.milliseconds, message: line.error });
    }
  }
  return [...steps.values()];
}
