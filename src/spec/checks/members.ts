import type { Draft } from "../draft.ts";
import type { Path } from "../problem.ts";
import { outline, type Group } from "../outline.ts";

export const OVERRIDES: Path = ["nodes", "overrides"];

export interface GroupMember {
  readonly group: Group;
  readonly name: string;
  /** Where this key is set for the node, and the node's position in the lists there. */
  readonly locate: (key: string) => {
    readonly path: readonly (string | number)[];
    readonly position: number;
  };
}

/** The nodes whose names are known. */
export function listMembers(draft: Draft): readonly GroupMember[] {
  return outline(draft).groups.flatMap((group) =>
    (group.names ?? []).map((name, position) => ({
      group,
      name,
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
