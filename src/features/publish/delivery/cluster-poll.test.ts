import { describe, expect, it } from "vitest";
import { useManualClock } from "../../../../test/fixtures/manual-clock.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { pollCluster } from "./cluster-poll.ts";

const unreachableError = () => new CastleError("kubernetes/unreachable", { message: "nobody there" });
const stayAway = () => Promise.reject(unreachableError());
const options = { interval: 1, timeout: 10_000, onTimeout: () => new Error("late") };

describe("polling a cluster", () => {
  it("retries after a brief outage, regardless of how long it has already run", async () => {
    const timeout = 20;
    const advance = useManualClock();
    const began = performance.now();
    let wasAway = false;
    const answer = await pollCluster<string>(
      async () => {
        advance(5);
        if (performance.now() - began <= 2 * timeout) return { message: "waiting" };
        if (wasAway) return { result: "done" };
        wasAway = true;
        throw unreachableError();
      },
      { ...options, unreachableTimeout: timeout },
    );
    expect(answer).toBe("done");
  });

  it("reports the release as unverified if the cluster stays unreachable", async () => {
    await expect(pollCluster(stayAway, { ...options, unreachableTimeout: 0 })).rejects.toMatchObject({
      code: "publish/unverified",
    });
    await expect(pollCluster(stayAway, { ...options, timeout: 0 })).rejects.toMatchObject({
      code: "publish/unverified",
    });
  });

  it("does not retry if access is denied", async () => {
    let asked = 0;
    const look = () => {
      asked += 1;
      return Promise.reject(new CastleError("kubernetes/refused", { message: "403" }));
    };
    await expect(pollCluster(look, options)).rejects.toMatchObject({ code: "publish/unverified" });
    expect(asked).toBe(1);
  });
});
