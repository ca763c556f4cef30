import { describe, expect, it } from "vitest";
import { useManualClock } from "../../../test/fixtures/manual-clock.ts";
import { CastleError } from "../../errors/castle-error.ts";
import { pollCluster } from "./cluster-poll.ts";

const silent = () => new CastleError("kubernetes/unreachable", { message: "nobody there" });
const stayAway = () => Promise.reject(silent());
const options = { interval: 1, timeout: 10_000, onTimeout: () => new Error("late") };

describe("a cluster that is silent for a moment", () => {
  it("is asked again, however long it has answered before", async () => {
    const silence = 20;
    const advance = useManualClock();
    const began = performance.now();
    let wasAway = false;
    const answer = await pollCluster<string>(
      async () => {
        advance(5);
        if (performance.now() - began <= 2 * silence) return { message: "waiting" };
        if (wasAway) return { result: "done" };
        wasAway = true;
        throw silent();
      },
      { ...options, silenceTimeout: silence },
    );
    expect(answer).toBe("done");
  });

  it("is given up where it stays away, and its silence is no verdict on the release", async () => {
    await expect(pollCluster(stayAway, { ...options, silenceTimeout: 0 })).rejects.toMatchObject({
      code: "publish/unverified",
    });
    await expect(pollCluster(stayAway, { ...options, timeout: 0 })).rejects.toMatchObject({
      code: "publish/unverified",
    });
  });

  it("is not asked again where it does not let us", async () => {
    let asked = 0;
    const look = () => {
      asked += 1;
      return Promise.reject(new CastleError("kubernetes/refused", { message: "403" }));
    };
    await expect(pollCluster(look, options)).rejects.toMatchObject({ code: "publish/unverified" });
    expect(asked).toBe(1);
  });
});
