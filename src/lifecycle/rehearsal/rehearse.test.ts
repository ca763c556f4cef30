import { expect, it } from "vitest";
import { CastleError } from "../../errors/castle-error.ts";
import { toFindings } from "./rehearse.ts";

it("names a step that does not come to its end", () => {
  const error = new CastleError("lifecycle/upgrade-failed", { message: "cp-1 stays away" });
  expect(toFindings(error)).toEqual([
    { severity: "critical", object: "castle upgrade", message: "cp-1 stays away" },
  ]);
});

it("fails, and finds nothing against the castle, where this machine cannot make the twin's parts", () => {
  const error = new CastleError("parts/busy", { message: "process 9 is working on the parts" });
  expect(() => toFindings(error)).toThrow(error);
});
