import { TRAILER } from "../../features/diff/acknowledge.ts";
import { quoteMessage } from "../../support/quote.ts";
import { type Entry, type Outline, STEPS_LABEL, TRAILER_LABEL } from "./diff-outline.ts";

/** Makes every string of a document safe to print. Only a `log` keeps its line breaks. */
export function quoteStrings<T extends object>(document: T): T {
  return JSON.parse(JSON.stringify(document), (key, value: unknown) => {
    // The spaces of a file's name in a command must stay.
    if (typeof value !== "string" || (key === "command" && !/[\p{C}\p{Zl}\p{Zp}]|##/u.test(value)))
      return value;
    return (key === "log" ? value.split("\n") : [value]).map(quoteMessage).join("\n");
  });
}

/** @param columns of the terminal, if there is one */
export function formatText({ scope, sections, verdict }: Outline, columns?: number): string {
  const blocks = sections.map(({ title, entries }) =>
    [`${title}:`, ...entries.flatMap(formatEntry)].join("\n"),
  );
  const text = [scope, ...blocks, verdict].join("\n\n");
  return columns ? text.replaceAll(/.+/g, (line) => wrapLine(line, columns)) : text;
}

/** Keeps together what a reader may copy, and starts no line with a colon. */
function wrapLine(line: string, columns: number): string {
  if (line.trimStart().startsWith(TRAILER)) return line;
  const margin = " ".repeat(/^ +\d+\. /.exec(line)?.[0].length ?? line.search(/\S/) + 2);
  let width = 0;
  return line.replaceAll(/ *(?:`[^`]*`|\S)+/g, (word, offset: number) => {
    width += word.length;
    if (width <= columns || offset === 0 || /^ *:/.test(word)) return word;
    const next = margin + word.trimStart();
    width = next.length;
    return `\n${next}`;
  });
}

/** No line starts with the repository's text, which a CI runner could read as a command. */
function formatEntry({
  mark,
  subject,
  text,
  details = [],
  steps = [],
  trailer,
  log,
}: Entry): readonly string[] {
  const lines = [
    ...details,
    ...(steps.length === 0 ? [] : [STEPS_LABEL]),
    ...steps.map((step, index) => `  ${index + 1}. ${step}`),
    ...(trailer === undefined ? [] : [TRAILER_LABEL, `  ${trailer}`]),
    ...(log ? log.split("\n").map((line) => `| ${line}`) : []),
  ];
  return [`${mark} ${subject}: ${text}`, ...lines.map((line) => `    ${line}`)];
}
