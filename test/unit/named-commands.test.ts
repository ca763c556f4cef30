import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { app } from "../../src/cli/app.ts";
import { findCommand, visibleEntries } from "../../src/cli/command-line.ts";
import { castle } from "../fixtures/cli-context.ts";

const root = join(import.meta.dirname, "../..");
const read = (file: string) => readFileSync(join(root, file), "utf8");
const list = (folder: string, pattern: RegExp) =>
  readdirSync(join(root, folder), { recursive: true, encoding: "utf8" })
    .filter((file) => pattern.test(file))
    .map((file) => `${folder}/${file}`);

const shown = visibleEntries(app.root, "castle").map(({ name }) => name);
const helpFlags = new Map<string, readonly string[]>();
for (const name of shown) {
  const command = findCommand(app.root, name.split(" ").slice(1));
  // The help of a group does not list the flags of its default command.
  const own = shown.findLast((one) => findCommand(app.root, one.split(" ").slice(1)) === command) ?? name;
  const { stdout } = await castle({ cwd: root }, ...own.split(" ").slice(1), "--help");
  const rows = stdout.split("\nFLAGS\n")[1]?.match(/^ {2}.. [ []--\S+/gm) ?? [];
  if (command !== undefined) helpFlags.set(name, ["--no-color", ...(rows.join().match(/--[a-z-]+/g) ?? [])]);
}
const isProse = (word = "-") => /^[a-z]+$/.test(word);
const isRoute = (word: string) =>
  findCommand(app.root, [word]) !== undefined || shown.includes(`castle ${word}`);

/** What help does not show of `castle WORD…`. The flags end at `--`, or at the second word in a row that is no flag. */
function findUnknown(line: string): string[] {
  const words = line.split(/ +/);
  const name = shown.findLast((one) => `${line} `.startsWith(`${one} `)) ?? "";
  const rest = words.slice(name.split(" ").length);
  const flags = helpFlags.get(name);
  if (flags === undefined) return /^[a-z]/.test(rest[0] ?? "") ? rest.slice(0, 1) : [];
  const end = [...rest, "--"].findIndex(
    (word, index) => word === "--" || (isProse(word) && isProse(rest[index + 1])),
  );
  return rest
    .slice(0, end)
    .flatMap((word) => /^--[a-z][a-z-]*/.exec(word)?.[0] ?? [])
    .filter((flag) => !flags.includes(flag));
}

/** Each command ends at punctuation, or where the next one starts. */
function findProblems(text: string): string[] {
  return Array.from(
    text.matchAll(/(?<![\w/.-])castle [a-z](?:(?!castle |[.:] )[^`"'\n,;|&#()$\\])*/g),
    ([line]) => line.replace(/[.:\s]+$/, ""),
  ).filter((line) => findUnknown(line).length > 0);
}

test.each([
  "castle backups",
  "castle app show",
  "castle backup --prove",
  "castle rebuild --yes --new-identity",
  "castle shift --to ADDRESS --pool A-B",
  "castle status --verbose",
])("%s is reported", (line) => expect(findProblems(`Run ${line}, then castle up`)).toEqual([line]));

test("docs name only commands and flags that help shows", () => {
  const pages = [...list("docs", /(?<!commands)\.md$/), "README.md", "CONTRIBUTING.md", "SECURITY.md"];
  const problems = pages.flatMap((page) => {
    const text = read(page);
    const blocks = Array.from(text.matchAll(/^ *```(?:sh|console)\n([\s\S]*?)```/gm), ([, block = ""]) =>
      block.replaceAll(/#.*/g, ""),
    );
    const spans = text.replaceAll(/```[\s\S]*?```/g, "").match(/`[^`]+`/g) ?? [];
    return [...blocks, ...spans.map((span) => span.replaceAll(/\s+/g, " "))]
      .flatMap(findProblems)
      .map((line) => `${page}: ${line}`);
  });
  // "castle is …" quotes a message.
  expect(problems.filter((problem) => !problem.includes(": castle is "))).toEqual([]);
});

test("messages and help name only commands and flags that help shows", () => {
  const files = ["src", "dashboard"].flatMap((folder) => list(folder, /(?<!\.test)\.tsx?$/));
  const problems = files.flatMap((file) =>
    findProblems(read(file).replaceAll(/^\s*(\/?\*|\/\/).*/gm, ""))
      // Messages do not mark commands, so other words after "castle" are prose.
      .filter((line) => isRoute(line.split(" ")[1] ?? ""))
      .map((line) => `${file}: ${line}`),
  );
  expect(problems).toEqual([]);
});
