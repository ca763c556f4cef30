import { expect, it } from "vitest";
import { replaceVariables } from "./substitute.ts";

const values = new Map(Object.entries({ HOST: "a.b.org", EMPTY: "", SECRET: "${SECRET}" }));

it.each([
  ["${HOST^} ${HOST^^}", "A.b.org A.B.ORG"],
  ["${HOST/./-} ${HOST//./-}", "a-b.org a-b-org"],
  ["${HOST#a.} ${HOST%.org} ${HOST:2:1}", "b.org a.b b"],
  ["${EMPTY:=${HOST}} $${HOST}", "a.b.org ${HOST}"],
  ["${HOST%%.*} ${SECRET,,} ${UNSET}", "${HOST%%.*} ${SECRET,,} ${UNSET}"],
])("%s becomes %s", (text, expected) => {
  expect(replaceVariables(text, values)).toBe(expected);
});
