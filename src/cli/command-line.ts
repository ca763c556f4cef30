import type { Application, Command, RouteMap } from "@stricli/core";
import type { CommandLine } from "./context.ts";
import { fileFlag } from "./flags.ts";
import { quoteForShell } from "../support/quote.ts";

export type Target = Application<CommandLine>["root"];

interface TableEntry {
  /** castle lab power off */
  readonly name: string;
  readonly target: Target;
}

export function isRouteMap(target: Target): target is RouteMap<CommandLine> {
  return "getRoutingTargetForInput" in target;
}

/** All visible commands and groups in the order of the help, each group before its commands. */
export function visibleEntries(target: Target, name: string): readonly TableEntry[] {
  if (!isRouteMap(target)) return [{ name, target }];
  return [
    { name, target },
    ...target
      .getAllEntries()
      .filter(({ hidden }) => !hidden)
      .flatMap((entry) => visibleEntries(entry.target, `${name} ${entry.name["convert-camel-to-kebab"]}`)),
  ];
}

/** The command that runs under the target's own name: the target itself, or a group's hidden default command. */
export function findOwnCommand(target: Target): Command<CommandLine> | undefined {
  if (!isRouteMap(target)) return target;
  const command = target.getDefaultCommand();
  return target.getAllEntries().some((entry) => entry.hidden && entry.target === command)
    ? command
    : undefined;
}

export function listCommands(
  root: Target,
  prefix = "castle",
): readonly { readonly name: string; readonly command: Command<CommandLine> }[] {
  return visibleEntries(root, prefix).flatMap(({ name, target }) => {
    const command = findOwnCommand(target);
    return command === undefined ? [] : [{ name, command }];
  });
}

export interface SplitWords {
  readonly own: readonly string[];
  readonly passedOn: readonly string[];
}

/** castle's own words, and those after `--`, which belong to another program. */
export function splitWords(words: readonly string[]): SplitWords {
  const end = words.indexOf("--");
  return end < 0 ? { own: words, passedOn: [] } : { own: words.slice(0, end), passedOn: words.slice(end) };
}

export type ColorChoice = "auto" | "never";

const NO_COLOR_FLAG = "--no-color";

/**
 * Removes `--no-color`, a flag of every command, from the command line. NO_COLOR (not empty), CASTLE_NO_COLOR and
 * TERM=dumb have the same effect. Words after `--` belong to another program.
 */
export function chooseColor(
  argv: readonly string[],
  env: Readonly<Record<string, string | undefined>>,
): { readonly argv: readonly string[]; readonly color: ColorChoice } {
  const { own, passedOn } = splitWords(argv);
  const never =
    own.includes(NO_COLOR_FLAG) ||
    (env["NO_COLOR"] ?? "") !== "" ||
    /^(1|true|yes)$/i.test(env["CASTLE_NO_COLOR"] ?? "") ||
    env["TERM"] === "dumb";
  return {
    argv: [...own.filter((word) => word !== NO_COLOR_FLAG), ...passedOn],
    color: never ? "never" : "auto",
  };
}

export interface CommandFlag {
  /** --install-tools */
  readonly flag: string;
  readonly alias: string | undefined;
  readonly variable: string;
  readonly boolean: boolean;
}

/** The flags of a command as users type them. */
export function listFlags(command: Command<CommandLine>): readonly CommandFlag[] {
  const { flags = {}, aliases = {} } = command.parameters as {
    readonly flags?: Readonly<Record<string, { readonly kind: string }>>;
    readonly aliases?: Readonly<Record<string, string>>;
  };
  return Object.entries(flags).map(([name, { kind }]) => {
    const words = name.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
    return {
      flag: `--${words}`,
      alias: Object.entries(aliases).find(([, long]) => long === name)?.[0],
      variable: `CASTLE_${words.replaceAll("-", "_").toUpperCase()}`,
      boolean: kind === "boolean",
    };
  });
}

export interface FollowedRoute {
  readonly target: Target;
  readonly path: readonly string[];
  readonly rest: readonly string[];
}

/** Splits the words into the names of a group or command, and the rest. */
export function followRoutes(root: Target, words: readonly string[]): FollowedRoute {
  let [target, depth] = [root, 0];
  while (isRouteMap(target)) {
    const next = target.getRoutingTargetForInput(words[depth] ?? "");
    if (next === undefined) break;
    [target, depth] = [next, depth + 1];
  }
  return { target, path: words.slice(0, depth), rest: words.slice(depth) };
}

/** The command for these words; undefined for a group without a default command, or unknown words. */
export function findCommand(root: Target, words: readonly string[]): Command<CommandLine> | undefined {
  const { target, rest } = followRoutes(root, words);
  if (!isRouteMap(target)) return target;
  return rest[0]?.startsWith("-") === false ? undefined : target.getDefaultCommand();
}

/**
 * Creates a function that adds `-f FILE` of this command line to castle's own commands in a text. So users can copy a
 * command from a message, and messages need not contain the flag.
 * @param words the command line, without the program
 */
export function createFileFlagAdder(root: Target, words: readonly string[]): (text: string) => string {
  const file = findFileFlag(words);
  if (file === undefined || file === fileFlag.file.default) return (text) => text;
  const names = visibleEntries(root, "castle").flatMap(({ name, target }) => {
    const command = isRouteMap(target) ? target.getDefaultCommand() : target;
    const takesFile = command !== undefined && listFlags(command).some(({ flag }) => flag === FILE_FLAG);
    return takesFile ? [name] : [];
  });
  // Longest first, because castle secrets sync begins with castle secrets.
  const known = names.toSorted((one, other) => other.length - one.length).join("|");
  const commands = new RegExp(String.raw`\b(?:${known})(?![\w-])(?! (?:-f|${FILE_FLAG})\b)`, "g");
  return (text) => text.replace(commands, (command) => `${command} -f ${quoteForShell(file)}`);
}

const FILE_FLAG = "--file";

/** The last one counts, as for stricli; words after `--` belong to another program. */
export function findFileFlag(words: readonly string[]): string | undefined {
  const { own } = splitWords(words);
  return own
    .flatMap((word, index) => {
      const [flag = "", ...value] = word.split("=");
      if (flag !== FILE_FLAG && !/^-[a-z]*f$/.test(flag)) return [];
      return value.length > 0 ? [value.join("=")] : (own[index + 1] ?? []);
    })
    .at(-1);
}
