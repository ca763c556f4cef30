import { expect, test } from "vitest";
import { CastleError } from "../errors/castle-error.ts";
import { type StepEvent, warnOnFailure } from "./step.ts";

test("a failure is reported as a warning with its hint, and an interruption is thrown", async () => {
  const events: StepEvent[] = [];
  const refused = new CastleError("gitops/credentials", { message: "no entry", hint: "add this deploy key" });
  const interrupted = new CastleError("command/interrupted", { message: "interrupted" });
  const wait = (error: Error) => warnOnFailure((event) => events.push(event), Promise.reject(error));
  await wait(refused);
  await expect(wait(interrupted)).rejects.toBe(interrupted);
  expect(events).toEqual([{ type: "warning", message: "no entry", hint: "add this deploy key" }]);
});
