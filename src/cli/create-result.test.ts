import { expect, test } from "vitest";
import { createResult } from "./create-result.ts";

test("the compiler rejects a nested field that the schema lacks, also in a variable", () => {
  const node = { name: "cp-1", outcome: "wiped" } as const;
  const valid = { castle: "home", nodes: [node] };
  const invalid = { castle: "home", nodes: [{ ...node, address: "192.0.2.1" }] };
  expect(createResult({ kind: "CastleReset", data: valid, text: "" }).data).toBe(valid);
  // @ts-expect-error: missingInSchema is ".nodes[].address"
  expect(createResult({ kind: "CastleReset", data: invalid, text: "" }).data).toBe(invalid);
});
