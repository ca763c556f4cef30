import { expect, it } from "vitest";
import { stretchInterval } from "./poll.ts";

it("the pause grows with a slow check, between its two limits", () => {
  expect([1, 60, 5_000].map((duration) => stretchInterval(250, 1_000, duration))).toEqual([250, 600, 1_000]);
});
