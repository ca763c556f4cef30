import { expect, it } from "vitest";
import { app } from "../../cli/app.ts";
import { listCommands } from "../../cli/command-line.ts";
import { COMMAND_WORDS, splitCommands } from "./commands-in-text.ts";

const commandsIn = (hint: string, file?: string) =>
  splitCommands(hint, file).flatMap(({ text, isCommand }) => (isCommand ? [text] : []));

it("the list of command words matches castle's commands", () => {
  const words = listCommands(app.root).map(({ name }) => name.split(" ")[1] ?? "");
  expect([...COMMAND_WORDS].toSorted()).toEqual([...new Set(words)].toSorted());
});

it.each([
  ["castle up", ["castle up"]],
  ["castle backup list shows the others", ["castle backup list"]],
  ["castle backup saves it; castle backup verify old", ["castle backup", "castle backup verify old"]],
  [
    "castle status shows which machines are on; power them on, or: castle rebuild",
    ["castle status", "castle rebuild"],
  ],
  ["castle lab up north brings it back with its machines", ["castle lab up north"]],
  [
    "castle replace c-cp-1, or, if there is no other node, castle down --yes",
    ["castle replace c-cp-1", "castle down --yes"],
  ],
  ["castle talosctl -- -n 10.0.0.1 dmesg shows why", ["castle talosctl -- -n 10.0.0.1 dmesg"]],
  ["castle up reapplies the stored copy", ["castle up"]],
  ["run castle secrets sync. Then try again", ["castle secrets sync"]],
  ["castle down --yes && castle up", ["castle down --yes", "castle up"]],
  ["castle volumes restore postgres restores it", ["castle volumes restore postgres"]],
  ["castle volumes restore a/b --from old (check the bucket)", ["castle volumes restore a/b --from old"]],
  ["castle publish will update that line", ["castle publish"]],
  ["castle replace oak\nthen wait", ["castle replace oak"]],
  ["delete it: CASTLE_LABS=/srv castle lab down north", ["CASTLE_LABS=/srv castle lab down north"]],
  ["set TMPDIR=/srv; castle up", ["castle up"]],
  ["use the file that castle was started with", []],
])("finds the commands in: %s", (hint, commands) => {
  expect(commandsIn(hint)).toEqual(commands);
  expect(
    splitCommands(hint)
      .map(({ text }) => text)
      .join(""),
  ).toBe(hint);
});

it("the commands in a text get the flag for the configuration file", () => {
  expect(commandsIn("CASTLE_YES=1 castle down", "/c.yaml")).toEqual(["CASTLE_YES=1 castle down -f /c.yaml"]);
  expect(commandsIn("castle up", "/a b/c.yaml")).toEqual(["castle up -f '/a b/c.yaml'"]);
  expect(commandsIn("castle kubectl -- get pods", "/c.yaml")).toEqual([
    "castle kubectl -f /c.yaml -- get pods",
  ]);
  expect(commandsIn("castle lab up north", "/c.yaml")).toEqual(["castle lab up north"]);
});
