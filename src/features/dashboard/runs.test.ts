import { expect, it } from "vitest";
import type { JournalLine } from "../../support/journal/journal.ts";
import { describeRuns } from "./runs.ts";

const at = "2026-12-21T12:00:00Z";
const begun = (verb: string, pid: number): JournalLine => ({
  at,
  elapsed: 0,
  type: "run-started",
  verb,
  castle: "c",
  pid,
});
const steps: readonly JournalLine[] = [
  { at, elapsed: 1, type: "started", id: "talos-c-cp-1", title: "c-cp-1: Talos v1.14.1" },
  { at, elapsed: 2, type: "progress", id: "talos-c-cp-1", message: "boots", done: 1, total: 3 },
];
const done: JournalLine = { at, elapsed: 60_000, type: "run-ended", verb: "up", outcome: "done" };

it("an unfinished run is shown as running while its process exists, with its expected duration", () => {
  const lines = [begun("up", 1), done, begun("up", 2), ...steps];
  const [alive, before] = describeRuns(lines, { nodes: ["c-cp-1"], isAlive: ({ pid }) => pid === 2 });
  expect(before).toMatchObject({ state: "done" });
  expect(alive).toMatchObject({
    state: "running",
    expected: 60,
    steps: [
      { node: "c-cp-1", title: "Talos v1.14.1", state: "running", message: "boots", done: 1, total: 3 },
    ],
  });
  expect(describeRuns(lines, { nodes: [], isAlive: () => false })[0]).toMatchObject({
    state: "killed",
    resume: "castle up",
  });
});
