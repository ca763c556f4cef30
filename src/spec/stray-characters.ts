import type { SpecProblem } from "./problem.ts";

/** What a web page, a word processor or Option+Space leaves in a file. Most look like a space, but YAML reads them as text. */
const STRAY = /[\u00A0\u2000-\u200B\u202F\u205F\u2060\u3000]|\r(?!\r*\n)/g;

/** The text as it looks. */
function replaceStrayCharacters(text: string): string {
  return text.replaceAll(STRAY, (character) =>
    character === "\r" ? "\n" : isInvisible(character) ? "" : " ",
  );
}

/** The first such character, if possible one outside comments and quotes. */
export function findStrayCharacter(text: string) {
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

/**
 * Replaces the problems that such a character causes, which point elsewhere, with one that names it.
 * @param parse returns the problems of another text
 */
export function blameStrayCharacter(
  { text, file }: { readonly text: string; readonly file: string },
  problems: readonly [SpecProblem, ...SpecProblem[]],
  parse: (text: string) => readonly SpecProblem[],
): readonly [SpecProblem, ...SpecProblem[]] {
  const stray = findStrayCharacter(text);
  if (stray === undefined) return problems;
  const left = new Set(parse(replaceStrayCharacters(text)).map(({ message }) => message));
  if (problems.every(({ message }) => left.has(message))) return problems;
  const { name, ...place } = stray;
  // The line may be part of a patch.
  return [{ ...place, file, path: "", message: `this line has ${name}`, confidential: true }];
}
