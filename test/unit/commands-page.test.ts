import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { app } from "../../src/cli/app.ts";
import { visibleEntries } from "../../src/cli/command-line.ts";
import { COMMANDS_PAGE, renderCommandsPage } from "../../scripts/generate/commands-page.ts";

const root = new URL("../../", import.meta.url);

test("docs/reference/commands.md matches the text of --help; `npm run schemas` regenerates it", () => {
  expect(readFileSync(new URL(COMMANDS_PAGE, root), "utf8")).toBe(renderCommandsPage());
});

test("the overview has a row for every command that help shows, and no other", () => {
  const page = readFileSync(new URL(COMMANDS_PAGE, root), "utf8");
  const rows = [...page.matchAll(/^\| \[`(castle [^`]+)`\]\(#[^)]+\) \| \w[^|]+\|/gm)].map(
    ([, name]) => name,
  );
  const shown = visibleEntries(app.root, "castle").map(({ name }) => name);
  const groups = new Set(shown.filter((name) => shown.some((other) => other.startsWith(`${name} `))));
  expect(rows.length).toBeGreaterThan(10);
  expect(rows).toEqual(shown.filter((name) => name === "castle backup" || !groups.has(name)));
});

test("the commands page omits the lab's internal commands", () => {
  expect(renderCommandsPage()).not.toMatch(/castle lab (serve|agent)/);
});
