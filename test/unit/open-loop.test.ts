import { expect, it } from "vitest";
import { isResetByMove } from "../fixtures/open-loop/address-moves.ts";
import { longestOutage, summarize } from "../fixtures/open-loop/open-loop.ts";

/** Good answers every 100 ms, but for these times in ms. */
function answering(...outages: readonly (readonly [from: number, to: number])[]) {
  const answers = Array.from({ length: 100 }, (_, index) => {
    const at = index * 100;
    const isUnreachable = outages.some(([from, to]) => at >= from && at < to);
    return { at, end: at, outcome: isUnreachable ? "TimeoutError" : "200" };
  });
  return { answers };
}

it("an outage counts only the time in which the reference probe gets responses", () => {
  expect(longestOutage(answering(), answering())).toBe(0);
  expect(longestOutage(answering([2_000, 6_000]), answering())).toBe(4_000);
  expect(longestOutage(answering([2_000, 6_000]), answering([2_000, 5_000]))).toBe(900);
  expect(longestOutage(answering([2_000, 6_000]), answering([3_000, 5_000]))).toBe(1_900);
  expect(longestOutage(answering([2_000, 6_000]), answering([2_000, 6_000]))).toBe(0);
  // Until the end.
  expect(longestOutage(answering([2_000, 10_000]), answering())).toBe(8_000);
});

it("a summary handles 200,000 responses", () => {
  const answers = Array.from({ length: 200_000 }, (_, at) => ({
    at,
    end: at,
    outcome: at === 7 ? "reset" : "200",
  }));
  expect(summarize(answers)).toMatchObject({ lost: 1, gap: 2, failures: { reset: 1 } });
});

it("attributes to an address move only the resets of requests that were in flight", () => {
  const reset = { at: 5_000, end: 5_040, outcome: "ECONNRESET" };
  expect(isResetByMove(reset, [1_000, 5_020])).toBe(true);
  expect(isResetByMove({ ...reset, outcome: "body: ECONNRESET" }, [5_020])).toBe(true);
  expect(isResetByMove({ ...reset, outcome: "body: timeout" }, [5_020])).toBe(false);
  expect(isResetByMove(reset, [4_990, 6_000])).toBe(false);
  expect(isResetByMove({ ...reset, outcome: "502" }, [5_020])).toBe(false);
});

it("isResetByMove excuses the resets of the first eight address moves only", () => {
  const moves = Array.from({ length: 20 }, (_, index) => index * 1_000);
  const excused = moves.filter((at) => isResetByMove({ at, end: at + 40, outcome: "ECONNRESET" }, moves));
  expect(excused).toEqual(moves.slice(0, 8));
});
