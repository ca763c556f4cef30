import type { Draft } from "../draft.ts";
import { formatPath, type Path } from "../problem.ts";

/** Reports every repeated item in a list. */
export function checkDuplicates(draft: Draft, path: Path): void {
  const texts = draft.texts(path) ?? [];
  for (const [index, text] of texts.entries()) {
    const first = texts.indexOf(text);
    if (first === index) continue;
    const item = formatPath([...path, index]);
    draft.problem([...path, index], {
      message: `${item} is ${text}, the same as ${formatPath([...path, first])}`,
      hint: "remove the duplicate",
    });
  }
}
