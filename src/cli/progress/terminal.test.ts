import { expect, test } from "vitest";
import { createPaint, textWidth, truncateToWidth } from "./terminal.ts";

const { green, dim } = createPaint(true);

test("color sequences and combining characters take no columns, and wide characters take two", () => {
  expect(textWidth(green("abc"))).toBe(3);
  expect(textWidth("城塞")).toBe(4);
  expect(textWidth("e\u0301✓")).toBe(2);
});

test("a line that fits is not truncated", () => {
  expect(truncateToWidth(green("abc"), 3)).toBe(green("abc"));
});

test("a longer line is truncated to the width and keeps its color resets", () => {
  const cut = truncateToWidth(`${green("abcdef")} ${dim("ghi")}`, 4);
  expect(textWidth(cut)).toBe(4);
  expect(cut).toContain("abc…");
  expect(cut).toContain("\u001B[39m");
  expect(textWidth(truncateToWidth("城塞城塞", 4))).toBeLessThanOrEqual(4);
});
