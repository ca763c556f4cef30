/** The control sequence that shows the cursor. */
export const SHOW_CURSOR = "\u001B[?25h";

export interface Paint {
  readonly green: (text: string) => string;
  readonly red: (text: string) => string;
  readonly yellow: (text: string) => string;
  readonly cyan: (text: string) => string;
  readonly dim: (text: string) => string;
}

/** Functions for terminal colors, or without effect. */
export function createPaint(color: boolean): Paint {
  const brush =
    (on: number, off = 39) =>
    (text: string) =>
      color ? `\u001B[${on}m${text}\u001B[${off}m` : text;
  return { green: brush(32), red: brush(31), yellow: brush(33), cyan: brush(36), dim: brush(2, 22) };
}

/** A color sequence or a character. */
// oxlint-disable-next-line no-control-regex -- color sequences begin with one
const PIECES = /(\u001B\[[0-9;]*m)|(.)/gsu;

/** Characters with two columns; castle's own output has none. */
const DOUBLE_WIDTH =
  /[\u1100-\u115F\u2E80-\uA4CF\uAC00-\uD7A3\uF900-\uFAFF\uFE30-\uFE6F\uFF00-\uFF60\uFFE0-\uFFE6\u{1F300}-\u{1FAFF}\u{20000}-\u{3FFFD}]/u;
const ZERO_WIDTH = /[\p{Mn}\p{Me}\p{Cf}]/u;

/** The width of a text in columns, without color sequences. */
export function textWidth(text: string): number {
  let columns = 0;
  for (const [, color, character] of text.matchAll(PIECES)) {
    if (color === undefined && character !== undefined) columns += characterWidth(character);
  }
  return columns;
}

/** Truncates a line that would wrap, because wrapped lines cannot be redrawn. Keeps all color sequences. */
export function truncateToWidth(line: string, width: number): string {
  if (textWidth(line) <= width) return line;
  let kept = "";
  let columns = 0;
  let full = false;
  for (const [, color, character = ""] of line.matchAll(PIECES)) {
    // Color sequences after the cut end earlier ones.
    if (color !== undefined) kept += color;
    else if (!full && columns + characterWidth(character) < width) {
      kept += character;
      columns += characterWidth(character);
    } else if (!full) {
      kept += "…";
      full = true;
    }
  }
  return kept;
}

function characterWidth(character: string): number {
  if (ZERO_WIDTH.test(character)) return 0;
  return DOUBLE_WIDTH.test(character) ? 2 : 1;
}
