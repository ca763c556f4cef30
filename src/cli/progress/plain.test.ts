import { expect, test } from "vitest";
import { runStep, type StepEvent } from "../../support/journal/step.ts";
import { createPlainProgress } from "./plain.ts";

function printed(...events: readonly StepEvent[]): string {
  const written: string[] = [];
  const report = createPlainProgress({ write: (text) => written.push(text) });
  for (const event of events) report(event);
  return written.join("");
}

test("plain progress prints one line for each start and end, without escape sequences", () => {
  const text = printed(
    { type: "started", id: "machines", title: "Machines" },
    { type: "progress", id: "machines", message: "half", done: 1, total: 2 },
    { type: "finished", id: "machines", milliseconds: 2_300, detail: "5 created" },
    { type: "skipped", id: "roll", title: "Changes", reason: "none" },
    { type: "warning", message: "One host", hint: "name three" },
  );
  expect(text).toBe("… Machines\n✓ Machines 2.3s (5 created)\n- Changes: none\n! One host\n  name three\n");
  expect(text).not.toContain("\u001B");
});

test("a substep gets a line only if it was slow or failed", () => {
  const text = printed(
    { type: "started", id: "machines", title: "Machines" },
    { type: "started", id: "a", title: "machine a", parent: "machines" },
    { type: "started", id: "b", title: "machine b", parent: "machines" },
    { type: "finished", id: "a", milliseconds: 999 },
    { type: "finished", id: "b", milliseconds: 1_500 },
    { type: "started", id: "c", title: "machine c", parent: "machines" },
    { type: "failed", id: "c", milliseconds: 10, error: "no" },
  );
  expect(text).toBe("… Machines\n  · machine b 1.5s\n✗ machine c 0.0s\n");
});

test("a long step prints its progress once a minute", () => {
  const written: string[] = [];
  let seconds = 0;
  const report = createPlainProgress({ write: (text) => written.push(text) }, () => seconds * 1000);
  report({ type: "started", id: "parts", title: "Parts" });
  for (; seconds < 150; seconds += 2) report({ type: "progress", id: "parts", message: `${seconds} s` });
  expect(written).toEqual(["… Parts\n", "  … 60 s\n", "  … 120 s\n"]);
});

test("a step whose work was deferred gets no check mark", async () => {
  const events: StepEvent[] = [];
  await runStep(
    (event) => events.push(event),
    { id: "machines", title: "Machines" },
    () => Promise.resolve({ detail: "1 deferred", incomplete: true }),
  );
  expect(printed(...events)).toMatch(/^… Machines\n! Machines: incomplete \S+ \(1 deferred\)\n$/);
});
