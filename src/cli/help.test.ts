import { tmpdir } from "node:os";
import { expect, test } from "vitest";
import { castle } from "../../test/fixtures/cli-context.ts";
import { app } from "./app.ts";
import { findOwnCommand, visibleEntries } from "./command-line.ts";

const entries = visibleEntries(app.root, "castle");
const readHelp = async (name: string) =>
  (await castle({ cwd: tmpdir() }, ...name.split(" ").slice(1), "--help")).stdout;
const listNames = (text: string) => Array.from(text.matchAll(/^ {2}(\w+) {2}/gm), ([, name]) => name);
const removeSpace = (text: string) => text.replaceAll(/\s/g, "");

test("the first lines of castle --help show the five commands to start with", async () => {
  const top = (await readHelp("castle")).split("\n").slice(0, 9).join("\n");
  expect(top).toContain("Getting started:");
  expect(listNames(top)).toEqual(["init", "up", "status", "app", "down"]);
});

test("every command is listed in exactly one group", async () => {
  const groups = (await readHelp("castle")).split("\n\n").filter((text) => /^[A-Z].*:\n/.test(text));
  const commands = entries.flatMap(({ name }) => /^castle (\w+)$/.exec(name)?.[1] ?? []);
  expect(groups.flatMap(listNames)).toEqual(commands);
});

test.each(entries)("$name --help fits 80 columns and loses no text", async ({ name, target }) => {
  const help = await readHelp(name);
  const { fullDescription, brief } = findOwnCommand(target) ?? target;
  expect(help.split("\n").filter((line) => line.length > 80)).toEqual([]);
  expect(removeSpace(help)).toContain(removeSpace(fullDescription ?? brief));
});
