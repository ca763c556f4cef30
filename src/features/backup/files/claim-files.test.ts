import { expect, it } from "vitest";
import { findCaseClash } from "./claim-files.ts";

it.each([
  [["Docs", "Docs/a", "docs"], "docs"],
  [["\u00E9", "e\u0301"], "e\u0301"],
  [["a", "b", "b/a"], undefined],
])("finds the name in %j that a Mac takes for another", (paths, expected) => {
  expect(findCaseClash(paths.map((path) => ({ path })))).toBe(expected);
});
