import type { Draft } from "../draft.ts";
import type { Path } from "../problem.ts";
import { outline } from "../outline.ts";

export const OVERRIDES: Path = ["nodes", "overrides"];

/** The nodes whose names are known. */
export function listMembers(draft: Draft) {
  return outline(draft).groups.flatMap((group) =>
    (group.names ?? []).map((name, position) => ({
      group,
      name,
      /** Where this key is set for the node, and the node's position in the lists there. */
      locate: (key: string) => {
        const own = [...OVERRIDES, name, key];
        return draft.has(own) ? { path: own, position: 0 } : { path: [...group.section, key], position };
      },
    })),
  );
}

/** The paths of a list's items. */
export function listItems(draft: Draft, list: Path): readonly Path[] {
  return Array.from({ length: draft.count(list) }, (_, index) => [...list, index]);
}
