import { expect, test } from "vitest";
import { listSchemaViolations } from "../fixtures/schema-violations.ts";
import { API_VERSION } from "../../src/formats/kubernetes-keys.ts";

const node = { name: "cp-1", outcome: "wiped" };
const reset = { kind: "CastleReset", castle: "home", nodes: [node] };
const plan = { effects: [{ kind: "drain" }], refusals: [], notes: [] };
const error = { kind: "Error", code: "a/b", message: "No" };

test.each([
  ["a valid document", { ...reset, plan }, []],
  ["an error with any details", { ...error, details: { free: { form: 1 }, plan } }, []],
  ["an unknown kind", { kind: "Moat" }, [/^Moat: /]],
  ["an unknown field", { ...reset, moat: 1 }, [/^CastleReset.*moat/]],
  [
    "an unknown nested field",
    { ...reset, nodes: [{ ...node, moat: 1 }] },
    [/nodes\[]\.moat: the schema lacks/],
  ],
  ["a missing field", { ...reset, nodes: [{ name: "cp-1" }] }, [/^CastleReset\.nodes\[]\.outcome: /]],
  [
    "an unknown field in the plan of an error",
    { ...error, details: { plan: { ...plan, moat: 1 } } },
    [/^Error\.details\.plan\.moat: /],
  ],
])("the strict check of %s", (_, document, expected) => {
  const violations = listSchemaViolations(JSON.stringify({ apiVersion: API_VERSION, ...document }));
  expect(violations).toEqual(expected.map((pattern) => expect.stringMatching(pattern)));
});
