import * as stricli from "@stricli/core";
import { nearest } from "../spec/nearest.ts";
import { CastleError } from "../support/errors/castle-error.ts";
import { quoteForShell, quoteMessage } from "../support/quote.ts";
import {
  findCommand,
  followRoutes,
  isRouteMap,
  listFlags,
  type Target,
  visibleEntries,
} from "./command-line.ts";

/** What other programs call a command. A word is looked up only among the commands of one group. */
const SYNONYMS: Readonly<Record<string, string>> = {
  up: "create apply deploy install bootstrap provision update start",
  down: "destroy delete remove rm teardown",
  init: "new setup generate",
  status: "ls list show info nodes",
  validate: "check lint",
  kubectl: "get describe logs exec delete",
  reboot: "restart",
  stop: "shutdown halt",
  add: "create new deploy install",
  list: "ls show get status",
  remove: "delete rm destroy uninstall",
  delete: "remove rm destroy",
  end: "stop finish",
};

/** Words an error of the parser as castle's own. */
export function toUsageError(root: Target, words: readonly string[], error: unknown): CastleError {
  const { target, path, rest } = followRoutes(root, words);
  const name = ["castle", ...path].join(" ");
  const command = findCommand(root, path);
  const help = `${name} --help ${command === undefined ? "lists the commands" : "shows its usage"}`;
  const fail = (message: string, hint = help) =>
    new CastleError("command/usage", { message: quoteMessage(message), hint });
  const word = findUnknownWord(error, rest);
  if (word === undefined) return fail(describeWrongValue(name, error));
  const flags = command ? listFlags(command).map(({ flag }) => flag.slice(2)) : [];
  const meant = nearest(word.replace(/^-+/, ""), [...flags, "help", ...(command ? [] : ["version"])]);
  const hint = meant && `did you mean --${meant}?`;
  // The word may be a secret.
  if (name === "castle secrets set" && error instanceof stricli.UnexpectedPositionalError)
    return fail(`${name} reads the value from standard input`);
  const order = command === undefined ? `put flags after the command; ${help}` : help;
  if (word.startsWith("-")) return fail(`${name} has no flag ${word.split("=")[0]}`, hint ?? order);
  const fileHint = flags.includes("file") && /\.ya?ml$/i.test(word) && `${name} -f ${quoteForShell(word)}`;
  return isRouteMap(target) && word === rest[0] && !fileHint
    ? fail(`${name} has no command ${word}`, suggestCommands(root, name, word.toLowerCase(), rest[1]))
    : fail(`${name} does not take the argument ${word}`, fileHint || hint);
}

function findUnknownWord(error: unknown, words: readonly string[]): string | undefined {
  if (error instanceof stricli.FlagNotFoundError) return `--${error.input}`;
  if (error instanceof stricli.UnexpectedPositionalError) return error.input;
  if (error instanceof stricli.AliasNotFoundError)
    return words.find((word) => /^-[a-z]+/i.exec(word)?.[0].includes(error.input));
  // An unknown command is not an Error.
  return error instanceof Error ? undefined : words[0];
}

function describeWrongValue(name: string, error: unknown): string {
  const flag = error instanceof Error && "externalFlagName" in error && `--${String(error.externalFlagName)}`;
  if (error instanceof stricli.UnsatisfiedPositionalError) return `${name} needs ${error.placeholder}`;
  if (error instanceof stricli.UnsatisfiedFlagError) return `${name} needs a value for ${flag}`;
  if (error instanceof stricli.UnexpectedFlagError) return `${flag} is given more than once`;
  if (error instanceof stricli.EnumValidationError)
    return `${flag} is ${error.input}, expected ${error.values.join(" or ")}`;
  if (!(error instanceof stricli.ArgumentParseError)) return String(error);
  const subject = error.externalFlagNameOrPlaceholder.replace(/^(?=[a-z])/, "--");
  return `${subject} is not valid: ${String(error.exception).replace(/^\w*Error: /, "")}`;
}

/** Each with its description, so that nobody runs one only because its name is similar. */
function suggestCommands(root: Target, group: string, word: string, next = ""): string | undefined {
  const all = visibleEntries(root, "castle").map((one) => ({ ...one, last: one.name.replace(/.* /, "") }));
  const listIn = (parent: string) => all.filter(({ name, last }) => name === `${parent} ${last}`);
  const findIn = (parent: string) =>
    listIn(parent).filter(({ last }) => last === word || SYNONYMS[last]?.split(" ").includes(word));
  // reset wipes the nodes, and resembles harmless words such as rest.
  const names = listIn(group).flatMap(({ last }) => (last === "reset" ? [] : last));
  const found = [
    // For example, castle delete app.
    findIn(`${group} ${nearest(next, names, 1)}`),
    findIn(group),
    all.slice(1).filter(({ last }) => last === word),
    all.filter(({ name }) => name === `${group} ${nearest(word, names, word.length < 8 ? 1 : 2)}`),
  ].find(({ length }) => length > 0);
  const lines = found?.map(({ name, target }) => `did you mean ${name}? ${target.brief}`) ?? [];
  if (word.endsWith("update")) lines.push("to update castle itself, see docs/tasks/installation.md");
  return lines.join("\n    ") || undefined;
}
