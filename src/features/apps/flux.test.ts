import { expect, it } from "vitest";
import { useManualClock } from "../../../test/fixtures/manual-clock.ts";
import type { ApiCall } from "../../clients/kubernetes/api.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { applyCommit } from "./flux.ts";

const COMMIT = "c".repeat(40);
const REVISION = `main@sha1:${COMMIT}`;

/** Flux reports the failure until it retries after 15 s, and then applies the commit. */
function apply(failure: { readonly reason: string; readonly message: string } | "the request is lost") {
  const advance = useManualClock();
  const retryAt = performance.now() + 15_000;
  const call = async ({ method }: ApiCall) => {
    if (method === "PATCH" && failure === "the request is lost")
      throw new CastleError("kubernetes/unreachable", { message: "connection reset" });
    if (method !== "PATCH") advance(4_000);
    const status =
      failure === "the request is lost" || performance.now() >= retryAt + 4_000
        ? { lastAppliedRevision: REVISION }
        : { lastAttemptedRevision: REVISION, conditions: [{ type: "Ready", status: "False", ...failure }] };
    return { status: 200, body: { status }, warnings: [] };
  };
  const run = {
    api: { call },
    castle: { name: "home" },
    repository: { fetchTip: async () => {}, isAncestor: async () => false },
    name: "shop",
    folder: "apps/shop",
    report: () => {},
    now: () => new Date(),
    timeout: 60_000,
    signal: new AbortController().signal,
  };
  return applyCommit(run, COMMIT, "apply");
}

it("waits for Flux's retry after a temporary failure", async () => {
  const failure = { reason: "ReconciliationFailed", message: "etcdserver: leader changed" };
  await expect(apply(failure)).resolves.toBeUndefined();
});

it("reports an invalid manifest before the retry, with advice", async () => {
  await expect(apply({ reason: "BuildFailed", message: "no such file" })).rejects.toMatchObject({
    code: "app/failed",
    hint: expect.stringContaining("correct or remove the manifest"),
  });
});

it("waits for Flux's interval if the request to fetch is lost", async () => {
  await expect(apply("the request is lost")).resolves.toBeUndefined();
});
