import { expect, test } from "vitest";
import { CastleError } from "../errors/castle-error.ts";
import { type StepEvent, warnOnFailure } from "./step.ts";

test("a failure is reported as a warning with its hint, and an interruption is thrown", async () => {
  const events: StepEvent[] = [];
  const refused = new CastleError("gitops/credentials", { message: "no entry", hint: "add this deploy key" });
  const interrupted = new CastleError("command/interrupted", { message: "interrupted" });
  const report = (event: StepEvent) => events.push(event);
  await warnOnFailure(report, Promise.reject(refused));
  await expect(warnOnFailure(report, Promise.reject(interrupted))).rejects.toBe(interrupted);
  expect(events).toEqual([{ type: "warning", message: "no entry", hint: "add this deploy key" }]);
});
