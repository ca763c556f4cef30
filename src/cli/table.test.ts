import { expect, test } from "vitest";
import { formatTable } from "./table.ts";

test("columns are as wide as their widest cell, and lines have no trailing spaces", () => {
  expect(
    formatTable([
      ["NODE", "ROLE"],
      ["fortress-cp-1", "x"],
      ["a", ""],
    ]),
  ).toBe("NODE           ROLE\nfortress-cp-1  x\na");
});

test("a table without rows is an empty string", () => {
  expect(formatTable([])).toBe("");
});
