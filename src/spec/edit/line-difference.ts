import { diffArrays } from "diff";

/** The lines that an edit removes ("-") and adds ("+"), in order. */
export function lineDifference(before: string, after: string): readonly string[] {
  return diffArrays(before.split("\n"), after.split("\n"))
    .filter(({ added, removed }) => added || removed)
    .flatMap(({ added, value }) => value.map((line) => `${added ? "+" : "-"} ${line}`));
}
