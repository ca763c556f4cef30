import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { catalogue } from "../support/errors/catalogue.ts";

const page = readFileSync(new URL("../../docs/reference/errors.md", import.meta.url), "utf8");
const order = (left: string, right: string) => (left < right ? -1 : 1);
const rows = page
  .split("\n")
  .filter((line) => line.startsWith("| `"))
  .map((line) => line.slice(2, -2).split(" | "));

test("docs/reference/errors.md has every code of the catalogue, and no other, with its exit code", () => {
  const listed = rows.map(([code, exit]) => `| ${code} | ${exit} |`);
  const known = Object.entries(catalogue).map(([code, exit]) => `| \`${code}\` | ${exit} |`);
  expect(listed.toSorted(order)).toEqual(known.toSorted(order));
});

test("docs/reference/errors.md gives the meaning of every code, and advice", () => {
  const idle = rows.filter(
    ([, , meaning = "", advice = ""]) => ![meaning, advice].every((text) => /\w.*\.$/.test(text)),
  );
  expect(idle).toEqual([]);
});
