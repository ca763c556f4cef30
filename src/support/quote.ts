import { stripVTControlCharacters } from "node:util";

const STARS = "***";
const MAX_MESSAGE_LENGTH = 1_000;
const MAX_LOG_LINE_LENGTH = 240;
/** Shorter values, such as "1" or "app", occur in every log. */
const MIN_SECRET_LENGTH = 4;

/** GitHub Actions, Azure Pipelines, and TeamCity obey these anywhere in a line of a job's output. */
const CI_COMMAND = /##(?=(?:vso|teamcity)?\[)/gi;

export const SECRET_NAME =
  /(?:pass(?:word|wd|phrase)?|pwd|secret|token|signature|credentials?|(?:api|access|secret|private|[_-])key)/i;
const VALUE = String.raw`(?:"(?:\\.|[^"\\])*"?|'[^']*'?|[^\s&"]+)`;

/** The first group of each pattern stays. */
const CREDENTIALS: readonly RegExp[] = [
  /(:\/\/)[^\s/]+(?=@)/g,
  new RegExp(`(${SECRET_NAME.source}=)${VALUE}`, "gi"),
  /\b((?:Bearer|Basic) )[\w.~+/=-]{8,}/g,
  /()(?<![\w-])(?:eyJ[\w-]+\.[\w.-]+|AGE-SECRET-KEY-\w+)/g,
];
/** In a controller's message these would hide the cause: "failed to fetch token: 403". */
const LOGGED_CREDENTIALS: readonly RegExp[] = [
  new RegExp(String.raw`(${SECRET_NAME.source}["']? ?[:=] ?)${VALUE}`, "gi"),
  // Commands as `set -x` prints them.
  new RegExp(String.raw`((?:^| )--[\w-]*${SECRET_NAME.source} )${VALUE}`, "gi"),
  new RegExp(
    String.raw`(\b(?:(?:mysql|mariadb)[\w-]* (?:.*? )?-p|(?:redis|valkey)-cli (?:.*? )?-a |mongo\w* (?:.*? )?-p ))${VALUE}`,
    "g",
  ),
  // A line of a PEM block.
  /^()[A-Za-z0-9+/]{60,}={0,2}$/g,
];

/** Turns a message from the cluster into one line of limited length, without control characters or credentials. */
export function quoteMessage(text: string): string {
  return mask(flatten(text), CREDENTIALS, MAX_MESSAGE_LENGTH);
}

/** The same for each line of a log. @param secrets values that are masked wherever they occur */
export function quoteLog(
  text: string,
  secrets: readonly string[],
  maxLength = MAX_LOG_LINE_LENGTH,
): readonly string[] {
  const values = secrets
    .flatMap((secret) => [secret, encodeURIComponent(secret), JSON.stringify(secret).slice(1, -1)])
    .flatMap((secret) => secret.split("\n").map(flatten))
    .filter(({ length }) => length >= MIN_SECRET_LENGTH)
    .toSorted((one, other) => other.length - one.length);
  return text
    .split("\n")
    .map((line) => values.reduce((rest, value) => rest.replaceAll(value, STARS), flatten(line)))
    .filter((line) => line !== "")
    .map((line) => mask(line, [...CREDENTIALS, ...LOGGED_CREDENTIALS], maxLength));
}

function flatten(text: string): string {
  return stripVTControlCharacters(text)
    .replaceAll(/\s+/g, " ")
    .replaceAll(/[\p{Cc}\p{Cf}]/gu, "")
    .replaceAll(CI_COMMAND, "$& ")
    .trim();
}

/** Shortens in the middle, because a chain of errors ends with the cause. */
function mask(line: string, patterns: readonly RegExp[], length: number): string {
  const masked = patterns.reduce((rest, pattern) => rest.replaceAll(pattern, `$1${STARS}`), line);
  return masked.length <= length ? masked : `${masked.slice(0, length / 2 - 1)}…${masked.slice(-length / 2)}`;
}

/** Quotes a word only if necessary. */
export function quoteForShell(word: string): string {
  return /^[\w./@%+=:,-]+$/.test(word) ? word : quoteAlways(word);
}

/** A word that bash and zsh read as this name, and that neither a terminal nor a CI system obeys: $'a\x0ab'. */
export function quoteFileName(name: string): string {
  const escaped = name.replaceAll(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]|#(?=#)|[\\']/gu, (character) =>
    Buffer.from(character).toString("hex").replaceAll(/../g, String.raw`\x$&`),
  );
  return /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]|##/u.test(name) ? `$'${escaped}'` : quoteForShell(name);
}

/** Also for a word that the shell would take for syntax at the start of a command, such as `A=b` or `if`. */
export function quoteAlways(word: string): string {
  return `'${word.replaceAll("'", String.raw`'\''`)}'`;
}
