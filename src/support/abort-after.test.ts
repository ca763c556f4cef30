import { once } from "node:events";
import { setImmediate } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, test } from "vitest";
import { abortAfter } from "./abort-after.ts";

test("the timeout survives a garbage collection", async () => {
  const signal = abortAfter(new AbortController().signal, 200);
  const aborted = once(signal, "abort");
  await setImmediate();
  setFlagsFromString("--expose-gc");
  runInNewContext("gc()");
  await aborted;
  expect(signal.reason).toMatchObject({ name: "TimeoutError" });
});
