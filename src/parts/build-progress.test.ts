import { expect, it, onTestFinished, vi } from "vitest";
import type { StepEvent } from "../support/journal/step.ts";
import { BuildProgress } from "./build-progress.ts";
import { partsCatalogue } from "./catalogue.ts";

function startTwoParts(processors: number) {
  const [first, second] = partsCatalogue.map((part) => ({ ...part, seconds: 600 }));
  if (first === undefined || second === undefined) throw new Error("no parts");
  const events: StepEvent[] = [];
  const progress = new BuildProgress([first, second], (event) => events.push(event), processors);
  return { first, second, events, progress };
}

it("a build shows the estimated time at the start, and the remaining time after each part", async () => {
  const { first, second, events, progress } = startTwoParts(4);
  await progress.track(first, () => Promise.resolve());
  await progress.track(second, () => Promise.resolve());
  expect(events[0]).toMatchObject({ title: "Build 2 parts (about 5 min on 4 processors)" });
  const details = events.flatMap((event) => (event.type === "finished" ? [event.detail] : []));
  expect(details).toEqual([expect.stringMatching(/^1 of 2, about \d+ s left, now /), "2 of 2"]);
});

it("the estimate adapts to this host's speed while the first part is overdue", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const { first, events, progress } = startTwoParts(2);
  await progress.track(first, async () => {
    // Three times what 95 % of it should take.
    await vi.advanceTimersByTimeAsync(854_000);
    expect(events.at(-1)).toMatchObject({ message: `${first.name}, about 16 min left` });
  });
});

it("no time is promised while the last part is overdue", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const { first, second, events, progress } = startTwoParts(2);
  await progress.track(first, () => vi.advanceTimersByTimeAsync(300_000));
  await progress.track(second, async () => {
    await vi.advanceTimersByTimeAsync(100_000);
    expect(events.at(-1)).toMatchObject({ message: `${second.name}, about 4 min left` });
    await vi.advanceTimersByTimeAsync(300_000);
    expect(events.at(-1)).toMatchObject({ message: `${second.name}, taking longer than estimated` });
  });
});
