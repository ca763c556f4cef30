import { expect, test } from "vitest";
import { readScaleRequest } from "./scale-request.ts";

test.each([
  [{ pool: ["db=0"] }, undefined, { db: 0 }],
  [{ pool: ["db"] }, 0, { db: 0 }],
  [{ pool: ["db"], count: 3, workers: 1 }, undefined, { db: 3, workers: 1 }],
  [{ pool: ["db"], workers: 3 }, undefined, { db: 3 }],
  [{ pool: ["db=1", "web=2"], workers: 3 }, undefined, { db: 1, web: 2, workers: 3 }],
])("%j with the argument %s means %j", (flags, argument, counts) => {
  expect(readScaleRequest(flags, argument).counts).toEqual(counts);
});

test.each([
  [{ pool: ["db"] }, "exactly one node count"],
  [{ count: 2 }, "exactly one node count"],
  [{ pool: ["db=-1"] }, "whole number"],
  [{ pool: ["workers=1"], workers: 2 }, "twice"],
  [{ pool: ["db=1", "web=2"], names: ["oak"] }, "exactly one pool"],
])("%j is refused", (flags, message) => {
  expect(() => readScaleRequest(flags)).toThrow(message);
});
