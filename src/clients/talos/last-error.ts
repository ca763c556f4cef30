import { z } from "zod";
import { parseJson } from "../../support/json.ts";

/** A klog JSON line. Errors have `err` and no verbosity `v`. */
const lineShape = z.object({ msg: z.string(), err: z.string().optional(), v: z.number().optional() });
/** Truncates long messages, such as stack traces. */
const MAX_LENGTH = 300;

/**
 * The last error in a Kubernetes component's log (oldest line first), or else the last line, truncated to 300
 * characters.
 */
export function findLastError(lines: readonly string[]): string | undefined {
  const words = lines.flatMap((line) => (line.trim() === "" ? [] : [parseLogLine(line.trim())]));
  const text = (words.findLast(({ isError }) => isError) ?? words.at(-1))?.text;
  return text !== undefined && text.length > MAX_LENGTH ? `${text.slice(0, MAX_LENGTH)}…` : text;
}

function parseLogLine(line: string): { text: string; isError: boolean } {
  const { data } = lineShape.safeParse(parseJson(line));
  // Output from before the program has configured its logging.
  if (data === undefined) return { text: line, isError: line.startsWith("Error:") };
  const text = data.err === undefined ? data.msg : `${data.msg}: ${data.err}`;
  return { text, isError: data.v === undefined };
}
