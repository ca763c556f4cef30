import type { Draft } from "../draft.ts";
import { formatPath, type Path } from "../problem.ts";
import { listItems } from "./members.ts";

/** Reports every repeated item in a list. */
export function checkDuplicates(draft: Draft, list: Path): void {
  if (draft.isIntact(list)) checkDistinct(draft, listItems(draft, list), "remove the duplicate");
}

/** Reports every text that an earlier one of these paths has too. */
export function checkDistinct(draft: Draft, paths: readonly Path[], hint: string): void {
  const seen = new Map<string, Path>();
  for (const path of paths) {
    const text = draft.text(path);
    if (text === undefined) continue;
    const first = seen.get(text);
    if (first === undefined) seen.set(text, path);
    else
      draft.problem(path, {
        message: `${formatPath(path)} is ${text}, the same as ${formatPath(first)}`,
        hint,
      });
  }
}
