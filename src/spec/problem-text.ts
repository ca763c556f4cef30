import { type SpecProblem, withoutCredentials } from "./problem.ts";

/** Formats a problem with its location, message, source line with a caret, and hint. */
function formatProblem(problem: SpecProblem, text: string | undefined): string {
  const lines = [`${problem.file}:${problem.line}:${problem.column}: ${problem.message}`];
  if (text !== undefined && text.trim() !== "") {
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
  const lines = source.split(/\r?\n/);
  const isSecret = ({ file, line }: SpecProblem) =>
    problems.some((one) => one.confidential && one.file === file && one.line === line);
  const count = problems.length === 1 ? "1 error" : `${problems.length} errors`;
  return [
    ...problems.map((problem) =>
      formatProblem(problem, isSecret(problem) ? undefined : lines[problem.line - 1]),
    ),
    count,
  ].join("\n\n");
}
