import { type SpecProblem, withoutCredentials } from "./problem.ts";

/** Formats a problem with its location, message, source line with a caret, and hint. `source` is the parsed text. */
function formatProblem(problem: SpecProblem, source: string): string {
  const lines = [`${problem.file}:${problem.line}:${problem.column}: ${problem.message}`];
  const text = source.split(/\r?\n/)[problem.line - 1];
  if (!problem.confidential && text !== undefined && text.trim() !== "") {
    const number = String(problem.line);
    // Tabs are preserved so that the caret lines up at any tab width.
    const indent = text.slice(0, problem.column - 1).replaceAll(/[^\t]/g, " ");
    lines.push(`  ${number} | ${withoutCredentials(text)}`, `  ${" ".repeat(number.length)} | ${indent}^`);
  }
  if (problem.hint !== undefined) lines.push(`  ${problem.hint}`);
  return lines.join("\n");
}

/** All problems, in the order of the file, and how many there are. */
export function formatProblems(problems: readonly SpecProblem[], source: string): string {
  const count = problems.length === 1 ? "1 error" : `${problems.length} errors`;
  return [...problems.map((problem) => formatProblem(problem, source)), count].join("\n\n");
}
