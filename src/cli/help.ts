import { buildRouteMap, type RouteMap } from "@stricli/core";
import { findOwnCommand, type Target, visibleEntries } from "./command-line.ts";
import type { CommandLine } from "./context.ts";
import { textWidth } from "./progress/terminal.ts";

const COLUMNS = 80;

/** Top-level commands by name, under the title of their task. */
export type CommandGroups = Readonly<Record<string, Readonly<Record<string, Target>>>>;

/** Builds the root command. stricli can neither group commands nor wrap lines, so this replaces its formatters. */
export function buildGroupedRoutes(brief: string, groups: CommandGroups): RouteMap<CommandLine> {
  const routes = Object.fromEntries(Object.values(groups).flatMap((group) => Object.entries(group)));
  const root = buildRouteMap<string, CommandLine>({ docs: { brief }, routes });
  for (const { target } of visibleEntries(root, "castle")) {
    const own = findOwnCommand(target);
    const format = target === root ? () => formatOverview(brief, groups) : chooseFormat(target);
    const formatHelp: Target["formatHelp"] = (options) =>
      format(options).split("\n").map(wrapLine).join("\n");
    for (const one of [target, own ?? target]) Object.assign(one, { formatHelp });
  }
  return root;
}

/** A group that is also a command shows that command's help, and then its other commands. */
function chooseFormat(target: Target): Target["formatHelp"] {
  const own = findOwnCommand(target);
  if (own === undefined || own === target) return target.formatHelp;
  const [formatOwn, formatGroup] = [own.formatHelp, target.formatHelp];
  return (options) => {
    const commands = formatGroup(options).split("\n\n").at(-1);
    return `${formatOwn({ ...options, aliases: [] })}\n${commands}`;
  };
}

function formatOverview(brief: string, groups: CommandGroups): string {
  const names = Object.values(groups).flatMap((group) => Object.keys(group));
  const width = Math.max(...names.map((name) => name.length));
  return [
    brief,
    ...Object.entries(groups).flatMap(([title, commands]) => [
      "",
      `${title}:`,
      ...Object.entries(commands).map(([name, command]) => `  ${name.padEnd(width)}  ${command.brief}`),
    ]),
    "",
    "Usage:",
    "  castle COMMAND [flags]",
    "  castle COMMAND --help    Show a command's description and flags",
    "  castle --version         Print the version",
    "",
    // The list is longer than most terminals, so its first group may have scrolled away.
    'New to castle? Run "castle init", then "castle up".',
    "",
  ].join("\n");
}

/** A table row continues under its second column. Text in brackets, such as `[--file FILE]`, stays on one line. */
function wrapLine(line: string): string {
  const indent = /^ */.exec(line)?.[0] ?? "";
  // The padding before a flag's default value is not a column.
  const row = line.replace(/(?<=\S) {2,}(?=\[(?!-))/, " ");
  if (row.length <= COLUMNS) return row;
  const column = /^ +\S.* {2}(?=\S)/.exec(row)?.[0];
  const head = column ?? indent;
  const margin = column === undefined ? indent.repeat(3) : " ".repeat(textWidth(column));
  const [first = "", ...words] = row.slice(head.length).match(/\[[^\]]{1,40}\]\S*|\S+/g) ?? [];
  const lines: string[] = [];
  let current = head + first;
  for (const word of words) {
    const fits = textWidth(`${current} ${word}`) <= COLUMNS;
    if (!fits) lines.push(current);
    current = fits ? `${current} ${word}` : margin + word;
  }
  return [...lines, current].join("\n");
}
