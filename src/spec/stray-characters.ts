import type { SpecProblem } from "./problem.ts";

/** What a web page, a word processor or Option+Space leaves in a file. Most look like a space, but YAML reads them as text. */
const STRAY = /[\u00A0\u2000-\u200B\u202F\u205F\u2060\u3000]|\r(?!\r*\n)/g;

/** The text as it looks. */
function replaceStrayCharacters(text: string): string {
  return text.replaceAll(STRAY, (character) =>
    character === "\r" ? "\n" : isInvisible(character) ? "" : " ",
  );
}

export interface StrayCharacter {
  readonly name: string;
  readonly hint: string;
  readonly line: number;
  readonly column: number;
}

/** The first such character, if possible one outside comments and quotes. */
export function findStrayCharacter(text: string): StrayCharacter | undefined {
  const outside = text.replaceAll(/#[^\r\n]*|"[^"\r\n]*"|'[^'\r\n]*'/g, (part) => " ".repeat(part.length));
  const offset = [outside.search(STRAY), text.search(STRAY)].find((index) => index >= 0);
  if (offset === undefined) return undefined;
  const character = text.charAt(offset);
  const before = text.slice(0, offset).split("\n");
  const place = { line: before.length, column: (before.at(-1) ?? "").length + 1 };
  if (character === "\r")
    return {
      ...place,
      name: "a carriage return (CR) without a line feed",
      hint: "save the file with LF or CRLF line ends",
    };
  const code = `U+${character.charCodeAt(0).toString(16).toUpperCase().padStart(4, "0")}`;
  const kind = /[\u00A0\u2007\u202F]/.test(character) ? "a no-break" : "a typographic";
  const count = text.split(character).length - 1;
  const all = count === 1 ? "" : `; the text has ${count} of them`;
  return isInvisible(character)
    ? { ...place, name: `an invisible character (${code})`, hint: `remove it${all}` }
    : { ...place, name: `${kind} space (${code})`, hint: `replace it with an ordinary space${all}` };
}

function isInvisible(character: string): boolean {
  return character === "\u200B" || character === "\u2060";
}

/** Parses a text. Replaces the problems that such a character causes, which point elsewhere, with one that names it. */
export function parseWithStrayCheck<Parsed extends object>(
  { text, file }: { readonly text: string; readonly file: string },
  parse: (text: string) => Parsed,
): Parsed {
  const parsed = parse(text);
  const stray = "problems" in parsed ? findStrayCharacter(text) : undefined;
  if (stray === undefined) return parsed;
  const left = new Set(listMessages(parse(replaceStrayCharacters(text))));
  if (listMessages(parsed).every((message) => left.has(message))) return parsed;
  const { name, ...place } = stray;
  // The line may be part of a patch.
  const problem: SpecProblem = {
    ...place,
    file,
    path: "",
    message: `this line has ${name}`,
    confidential: true,
  };
  return { ...parsed, problems: [problem] };
}

function listMessages({ problems = [] }: object & { readonly problems?: readonly SpecProblem[] }) {
  return problems.map(({ message }) => message);
}
