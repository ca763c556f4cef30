import { expect, it } from "vitest";
import { CastleError } from "../../support/errors/castle-error.ts";
import { assessCoverage, resumePastWorkloads, toFindings } from "./rehearse.ts";

it("a failed upgrade step becomes a critical finding", () => {
  const error = new CastleError("lifecycle/upgrade-failed", { message: "cp-1 stays away" });
  expect(toFindings(error)).toEqual([
    { severity: "critical", object: "castle upgrade", message: "cp-1 stays away" },
  ]);
});

it("a failure to build the twin's parts is thrown instead of reported as a finding", () => {
  const error = new CastleError("parts/busy", { message: "process 9 is working on the parts" });
  expect(() => toFindings(error)).toThrow(error);
});

it("a workload that is not ready on the twin, or has no pod there, is not tested", () => {
  const twin = new Map([
    ["web", { name: "web", namespace: "shop", notReadyReason: undefined }],
    ["db", { name: "db", namespace: "shop", notReadyReason: "its pod is not ready" }],
  ]);
  expect(assessCoverage(["web", "db", "gpu"], twin)).toEqual({
    tested: 1,
    total: 3,
    untested: ["db: its pod is not ready", "gpu: it has no pods"],
  });
});

it("the twin's upgrade resumes after a workload that does not recover, but not after other failures", async () => {
  const errors = [
    new CastleError("lifecycle/upgrade-failed", { message: "db is down", details: { nodes: ["a"] } }),
    new CastleError("lifecycle/upgrade-failed", { message: "b stays away", details: { node: "b" } }),
  ];
  expect(
    await resumePastWorkloads(new AbortController(), () => Promise.reject(errors.shift())),
  ).toMatchObject({
    stops: [{ message: "db is down" }],
    failures: [{ message: "b stays away" }],
  });
});
