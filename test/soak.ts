import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join } from "node:path";
import type { BatchResult } from "./run-suites.ts";
import { listTests, selectFile, type Suite } from "./suite.ts";

const TURN_SECONDS = 30 * 60;
const HISTORY_FILE = join(homedir(), ".cache/castle/soak.json");

/** The last run of each file on this machine. `seconds` is from its last run that passed. */
export type SoakHistory = Record<string, { readonly started: number; readonly seconds?: number }>;

export function readHistory(): SoakHistory {
  try {
    return JSON.parse(readFileSync(HISTORY_FILE, "utf8"));
  } catch {
    return {};
  }
}

/** Keeps the file's other fields. */
function updateHistory(file: string, update: object): void {
  const history = readHistory();
  mkdirSync(dirname(HISTORY_FILE), { recursive: true });
  writeFileSync(HISTORY_FILE, JSON.stringify({ ...history, [file]: { ...history[file], ...update } }));
}

export function recordDuration({ files: [file], hasPassed, seconds }: BatchResult): void {
  if (file !== undefined && hasPassed) updateHistory(file, { seconds });
}

/** One suite for each file. Those that have waited longest come first. */
export function queueFiles(suites: readonly Suite[], history: SoakHistory) {
  return suites
    .flatMap((suite) => listTests(suite).map((file) => ({ file, suite: selectFile(suite, file) })))
    .map((entry) => ({ started: 0, ...entry, ...history[entry.file] }))
    .toSorted((one, other) => one.started - other.started);
}

/**
 * Yields files until the next one would end after the turn. The first always runs. A file that has never passed counts as
 * half a turn: it starts after 14 minutes, but not after 16.
 */
export function* takeTurn(
  queue: ReturnType<typeof queueFiles>,
  { readSeconds = () => process.uptime(), onStart = recordStart } = {},
): Generator<Suite> {
  for (const [index, { file, suite, seconds = TURN_SECONDS / 2 }] of queue.entries()) {
    if (index > 0 && readSeconds() + seconds > TURN_SECONDS) return;
    onStart(file);
    yield suite;
  }
}

/** Before it runs, so that a file that hangs does not keep the others from their turn. */
function recordStart(file: string): void {
  updateHistory(file, { started: Date.now() });
}
