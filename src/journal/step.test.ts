import { expect, test } from "vitest";
import { CastleError } from "../errors/castle-error.ts";
import { type StepEvent, warnOnFailure } from "./step.ts";

test("a failure that is not awaited yet is reported as a warning with its hint", async () => {
  const events: StepEvent[] = [];
  const refused = new CastleError("gitops/credentials", { message: "no entry", hint: "add this deploy key" });
  const work = Promise.reject(refused);
  warnOnFailure((event) => events.push(event), work);
  await expect(work).rejects.toBe(refused);
  expect(events).toEqual([{ type: "warning", message: "no entry", hint: "add this deploy key" }]);
});
