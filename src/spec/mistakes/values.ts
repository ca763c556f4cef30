import { Secret } from "../../support/secret.ts";
import { findStrayCharacter } from "../stray-characters.ts";
import { parsePlaceholder } from "../values.ts";
import type { Mistake, Subject } from "./mistake.ts";
import type { HintedMessage } from "../../support/errors/castle-error.ts";

/** The values of placeholders, from the environment or the store. */
export function checkValues({ castle }: Subject): readonly Mistake[] {
  return [...(castle.files ?? [])].flatMap(([placeholder, { text }]) => {
    const name = parsePlaceholder(placeholder)?.name;
    if (name === undefined) return [];
    // Most files work with Windows line ends, so only castle secrets set reports them.
    const value = text.reveal();
    const found = explainHiddenCharacters(
      name,
      /\n./.test(value) ? new Secret(value.replaceAll("\r\n", "\n")) : text,
    );
    return found === undefined ? [] : { id: "hidden-character", ...found };
  });
}

/** castle never shows a value, so users cannot see what an editor has added. A key must stay exact, so it only warns. */
export function explainHiddenCharacters(name: string, value: Secret): HintedMessage | undefined {
  const finding = describeHidden(value.reveal());
  if (finding === undefined) return undefined;
  return {
    message: `the value ${name} ${finding}, which castle passes on unchanged`,
    hint: `if that is not intended, correct it where it comes from; to store it again: castle secrets set ${name} < FILE`,
  };
}

function describeHidden(text: string): string | undefined {
  if (text.includes("\uFEFF")) return "has a byte order mark (BOM)";
  if (text.includes("\r")) return "has a carriage return (CR), as in Windows line ends";
  const line = text.trim();
  if (line.includes("\n")) return undefined;
  const stray = findStrayCharacter(text);
  if (stray !== undefined) return `has ${stray.name}`;
  return line === text ? undefined : "begins or ends with white space";
}
