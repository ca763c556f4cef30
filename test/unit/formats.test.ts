import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, it } from "vitest";
import { ROOT } from "../suite.ts";

const files = (await readdir(join(ROOT, "src"), { recursive: true })).filter(
  (file) => file.endsWith(".ts") && !file.endsWith(".test.ts"),
);

async function findMatches(isInFormats: boolean, pattern: RegExp): Promise<readonly string[]> {
  const matches = [];
  for (const file of files.filter((one) => one.startsWith("formats/") === isInFormats))
    if (pattern.test(await readFile(join(ROOT, "src", file), "utf8"))) matches.push(file);
  return matches;
}

it("only src/formats spells out a key of castle.dev", async () => {
  expect(await findMatches(false, /castle\.dev\//)).toEqual([]);
});

it("src/formats reads and writes nothing", async () => {
  expect(await findMatches(true, /from "node:(?!path")|\/(?:run|write-file|exists)\.ts"/)).toEqual([]);
});
