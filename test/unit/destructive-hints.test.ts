import { readdirSync, readFileSync } from "node:fs";
import { expect, it } from "vitest";

const SOURCE = new URL("../../src/", import.meta.url);
const DESTRUCTIVE =
  /\b(?:castle (?:lab down(?![^"`]*--keep-disks)|down|rebuild|reset|replace|restore|volumes delete|scale --prune)|(?:qm|pct) destroy|qm disk unlink|pvesm free|pvecm delnode)\b/;

/** The lines of the program's texts that name such a command, without comments, help, and the descriptions of JSON. */
function listHints(): readonly string[] {
  const files = readdirSync(SOURCE, { recursive: true, encoding: "utf8" }).filter(
    (file) => /(?<!\.test)\.ts$/.test(file) && !file.endsWith("documents.ts"),
  );
  return files.sort().flatMap((file) =>
    readFileSync(new URL(file, SOURCE), "utf8")
      .split("\n")
      .filter((line) => !/^\s*(?:\/?\*|\/\/)/.test(line) && DESTRUCTIVE.test(line) && line.length < 500)
      .map((line) => `${file}: ${line.trim()}`),
  );
}

// Before you update the list: put the harmless step first, and say what the destructive one deletes.
it("every hint that destroys something is listed", async () => {
  await expect(`${listHints().join("\n")}\n`).toMatchFileSnapshot("../fixtures/destructive-hints.txt");
});

it("none of them skips the confirmation, or deletes a guest", () => {
  expect(listHints().filter((hint) => /--yes|(?:qm|pct) destroy/.test(hint))).toEqual([]);
});
