import { readdir, readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import { describeRuns, dropNewestRuns, listUnfinished, type UnfinishedRun } from "./runs.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { type JournalLine, readJournal } from "../../support/journal/journal.ts";
import { homeOf } from "../../formats/home/paths.ts";
import { findInterrupted, readLedger } from "../../cluster/infrastructure/ledger/ledger.ts";
import { resumeCommand } from "../../cluster/infrastructure/ledger/unfinished.ts";
import { identify } from "../../support/process-identity.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { DAY_MS } from "../../support/units.ts";
import type { DashboardRun } from "./documents.ts";

/** How many of castle's runs are read. */
const MAX_RUNS = 30;
/** Tolerance for comparing process and run start times: the clocks have a 10 ms resolution and may be adjusted. */
const TOLERANCE_MS = 2_000;
/** The kernel reports a process's start time in hundredths of a second since boot. */
const TICK_MS = 10;

/** The number of journals that may still grow. Publishing takes no cluster lock, so two runs can be active. */
const GROWING = 2;

/** @returns a function that reads the last day's runs, and returns the same array while nothing has changed */
export function createRunReader(): (
  context: Pick<CastleContext, "castle" | "folder" | "now">,
) => Promise<readonly DashboardRun[]> {
  const readLines = createJournalReader();
  let last: { readonly key: string; readonly runs: readonly DashboardRun[] } | undefined;
  return async ({ castle, folder, now }) => {
    const home = homeOf(folder, castle.name);
    const { lines, state } = await readLines(home.journal);
    const alive = new Set<string>();
    for (const run of listUnfinished(lines)) if (await isRunning(run, now())) alive.add(identifyRun(run));
    const yesterday = new Date(now().getTime() - DAY_MS).toISOString();
    const key = [state, ...alive, yesterday.slice(0, "2026-12-21T12:00".length)].join(" ");
    if (last?.key !== key) {
      const interrupted = findInterrupted((await readLedger(home).catch(ignoreFailure)) ?? {}, castle);
      const runs = describeRuns(lines, {
        nodes: castle.nodes.map(({ name }) => name),
        isAlive: (run) => alive.has(identifyRun(run)),
        ...(interrupted === undefined ? {} : { resume: resumeCommand(interrupted) }),
      });
      last = { key, runs: runs.filter(({ started, ended = started }) => ended > yesterday) };
    }
    return last.runs;
  };
}

function identifyRun({ pid, started }: UnfinishedRun): string {
  return `${pid} ${started}`;
}

interface JournalState {
  readonly lines: readonly JournalLine[];
  /** Changes whenever the journal grows. */
  readonly state: string;
}

/** Each run appends to its own file, so the files of finished runs are only read once. */
function createJournalReader(): (folder: string) => Promise<JournalState> {
  let older: { readonly names: string; readonly lines: readonly JournalLine[] } | undefined;
  let last: JournalState | undefined;
  return async (folder) => {
    const all: readonly string[] = await readdir(folder).catch(() => []);
    const names = all.toSorted().slice(-MAX_RUNS);
    const sizes = await Promise.all(
      names
        .slice(-GROWING)
        .map(async (name) => (await stat(join(folder, name)).catch(() => undefined))?.size),
    );
    const state = [...names, ...sizes].join(" ");
    if (last?.state === state) return last;
    if (older?.names !== names.join()) {
      const lines = dropNewestRuns(await readJournal(folder, MAX_RUNS), GROWING);
      older = { names: names.join(), lines };
    }
    last = { state, lines: [...older.lines, ...(await readJournal(folder, GROWING))] };
    return last;
  };
}

/** Whether the run's process is still alive. Compares start times, because process IDs are reused. */
async function isRunning({ pid, started }: UnfinishedRun, now: Date): Promise<boolean> {
  const identity = await identify(pid);
  if (identity === undefined) return false;
  // Without /proc, the start time is a formatted date.
  const begun =
    identity.boot === ""
      ? Date.parse(identity.started)
      : now.getTime() - (await readUptime()) + Number(identity.started) * TICK_MS;
  return begun <= Date.parse(started) + TOLERANCE_MS;
}

/** Milliseconds. */
async function readUptime(): Promise<number> {
  return Number.parseFloat(await readFile("/proc/uptime", "latin1")) * 1_000;
}
