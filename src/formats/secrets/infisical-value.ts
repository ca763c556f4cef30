import { parseJson } from "../../support/json.ts";

/** An entry as Infisical has it. */
interface StoredValue {
  readonly secretValue: string;
  readonly secretComment?: string | null | undefined;
}

const PREFIX = "castle-json:";
/** A value is decoded only if its comment has this line. Earlier releases wrote none, so their values stay literal. */
const MARK = `castle reads a value that starts with ${PREFIX} as a JSON string. Keep this line.`;
/** Infisical accepts a request body of 1 MiB. The other fields get 1 KiB of that. */
const MAX_VALUE_BYTES = 2 ** 20 - 2 ** 10;

/**
 * Infisical trims each value, except for one final newline. So `pass word ` is stored as `castle-json:"pass word "`.
 * @param comment the entry's current one, which is kept
 */
export function encodeValue(text: string, comment = ""): { secretValue: string; secretComment?: string } {
  if (text.replace(/\n$/, "") === text.trim() && !text.startsWith(PREFIX)) return { secretValue: text };
  const secretComment = comment.includes(MARK) ? comment : `${comment}\n${MARK}`.trim();
  return { secretValue: PREFIX + JSON.stringify(text), secretComment };
}

export function decodeValue({ secretValue, secretComment }: StoredValue): string {
  if (secretComment?.includes(MARK) !== true || !secretValue.startsWith(PREFIX)) return secretValue;
  const text = parseJson(secretValue.slice(PREFIX.length));
  return typeof text === "string" ? text : secretValue;
}

export function fitsInfisical(text: string): boolean {
  return Buffer.byteLength(JSON.stringify(encodeValue(text).secretValue)) <= MAX_VALUE_BYTES;
}
