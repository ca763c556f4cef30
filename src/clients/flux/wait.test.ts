import { expect, it } from "vitest";
import { useManualClock } from "../../../test/fixtures/manual-clock.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { type Failure, type Observation, waitForFlux, type WaitOptions } from "./wait.ts";

const error = new CastleError("kubernetes/not-ready", { message: "it failed" });
const unreachable = new CastleError("kubernetes/unreachable", { message: "no response" });
const fail = (more: Partial<Failure> = {}) => ({ failure: { error, gracePeriod: 5_000, ...more } });
const done = { result: "done" };
const onTimeout = (last?: string) => new Error(`timed out: ${last}`);

/** Makes one observation every three seconds, and repeats the last one. @returns the result or the error's message */
function observe(steps: readonly (Observation<string> | Error)[], options: Partial<WaitOptions> = {}) {
  const advance = useManualClock();
  let index = 0;
  const next = async () => {
    advance(3_000);
    const step = steps[Math.min(index++, steps.length - 1)] ?? {};
    if (step instanceof Error) throw step;
    return step;
  };
  return waitForFlux(next, { interval: 1, timeout: 60_000, onTimeout, ...options }).catch(
    ({ message }: Error) => message,
  );
}

it.each([
  ["a short failure is ignored", [fail(), fail(), done], "done"],
  ["a retry does not extend the grace period", [fail(), {}, fail(), done], "it failed"],
  ["a recovery ends the grace period", [fail(), { hasRecovered: true }, fail(), fail(), done], "done"],
  ["each object has its own grace period", [fail({ object: "a" }), {}, fail({ object: "b" }), done], "done"],
  [
    "an excuse starts a new grace period",
    [fail(), {}, fail({ isExcused: async () => true }), fail(), done],
    "done",
  ],
  ["an unreachable API does not end the wait", [unreachable, done], "done"],
  ["any other error ends the wait", [error, done], "it failed"],
  ["a timeout quotes the last message", [{ message: "applying" }, {}], "timed out: applying"],
  ["a timeout quotes an unreachable API", [{ message: "applying" }, unreachable], "timed out: no response"],
])("%s", async (_, steps, outcome) => {
  expect(await observe(steps)).toBe(outcome);
});

it("reports each change of the message once", async () => {
  const messages: string[] = [];
  const steps = [{ message: "a" }, {}, { message: "a" }, { ...done, message: "b" }];
  await observe(steps, { onProgress: (message) => messages.push(message) });
  expect(messages).toEqual(["a", "b"]);
});
