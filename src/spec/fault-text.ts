import { type Fault, withoutCredentials } from "./fault.ts";

/** Formats a fault with its location, message, source line with a caret, and hint. `source` is the parsed text. */
function formatFault(fault: Fault, source: string): string {
  const lines = [`${fault.file}:${fault.line}:${fault.column}: ${fault.message}`];
  const text = source.split(/\r?\n/)[fault.line - 1];
  if (!fault.confidential && text !== undefined && text.trim() !== "") {
    const number = String(fault.line);
    // Tabs are preserved so that the caret lines up at any tab width.
    const indent = text.slice(0, fault.column - 1).replaceAll(/[^\t]/g, " ");
    lines.push(`  ${number} | ${withoutCredentials(text)}`, `  ${" ".repeat(number.length)} | ${indent}^`);
  }
  if (fault.hint !== undefined) lines.push(`  ${fault.hint}`);
  return lines.join("\n");
}

/** All faults, in the order of the file, and how many there are. */
export function formatFaults(faults: readonly Fault[], source: string): string {
  const count = faults.length === 1 ? "1 error" : `${faults.length} errors`;
  return [...faults.map((fault) => formatFault(fault, source)), count].join("\n\n");
}
