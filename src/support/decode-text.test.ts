import { expect, it } from "vitest";
import { decodeEditableText, decodeText, decodeValidText } from "./decode-text.ts";

const TEXT = "castle: festung\n# Straße\n";
const MARKED = `\uFEFF${TEXT}`;

it.each([
  ["UTF-8", Buffer.from(TEXT), TEXT],
  ["UTF-8 with a mark", Buffer.from(MARKED), MARKED],
  ["UTF-16 with a mark", Buffer.from(MARKED, "utf16le"), TEXT],
])("reads %s, and keeps only the mark that an edit writes back", (_, bytes, editable) => {
  expect([decodeText(bytes), decodeValidText(bytes), decodeEditableText(bytes)]).toEqual([
    TEXT,
    TEXT,
    editable,
  ]);
});

it("tells invalid bytes from a replacement character in the text", () => {
  expect(decodeValidText(Buffer.from(TEXT, "latin1"))).toBeUndefined();
  expect(decodeValidText(Buffer.from("\uFFFD"))).toBe("\uFFFD");
});
