import { expect, it } from "vitest";
import { interpretResponse } from "./kubelet-trust.ts";

const now = new Date("2026-11-23T18:00:00Z");
const date = "Mon, 23 Nov 2026 18:00:02 GMT";

it.each([
  ["responds with 200 trusts the CA", 200, date, true],
  ["responds with 403 trusts the CA", 403, date, true],
  ["responds with 401 does not trust the CA", 401, date, false],
  ["responds with 500 is inconclusive", 500, date, undefined],
  ["sends 401 with a skewed clock is inconclusive", 401, "Mon, 23 Nov 2026 16:00:00 GMT", undefined],
  ["sends 401 without a date is inconclusive", 401, undefined, undefined],
] as const)("a kubelet that %s", (_, status, date, expected) => {
  expect(interpretResponse(status, { date }, now)).toBe(expected);
});
