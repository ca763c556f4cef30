import type { Draft } from "../draft.ts";
import { formatPath, type Path } from "../problem.ts";
import { dropDomain } from "../identity.ts";
import { nearest } from "../nearest.ts";
import { type Group, outline, POOLS } from "../outline.ts";
import { listItems } from "./members.ts";
import { NODE_SECTIONS } from "../node-names.ts";

const MAX_NAME_LENGTH = 63;
/** The schema does not see a key named __proto__. */
const RESERVED = /^(?:cp|control-?planes?|workers?|__proto__)$/;

/** Checks that node names are unique, and that per-node settings refer to nodes or spare names. */
export function checkNames(draft: Draft): void {
  for (const name of draft.keys(POOLS).filter((pool) => RESERVED.test(pool))) {
    draft.problem([...POOLS, name], {
      message: `${name} in nodes.pools is a reserved name`,
      hint: `use nodes.${name.startsWith("w") ? "workers" : "controlPlanes"}, or rename the pool`,
      part: "key",
    });
  }
  for (const group of outline(draft).groups) checkGroup(draft, group);
  checkUnique(draft);
  for (const section of NODE_SECTIONS) checkReferences(draft, section);
}

function checkGroup(draft: Draft, { section, names, addresses }: Group): void {
  if (names === undefined || addresses === undefined) return;
  const path = [...section, "names"];
  const tooLong = names.find((name) => name.length > MAX_NAME_LENGTH);
  if (names.length < addresses.length) {
    draft.problem(path, {
      message: `${formatPath(path)} has names for only ${names.length} of ${addresses.length} nodes`,
      hint: "list a name for each node",
    });
  } else if (tooLong !== undefined) {
    draft.problem(path, {
      message: `the node name ${tooLong} has ${tooLong.length} characters, expected at most ${MAX_NAME_LENGTH}`,
      hint: `shorten the pool's name, or set ${formatPath(path)}`,
    });
  }
}

/** Spare names count too, so that a pool can grow into them. */
function checkUnique(draft: Draft): void {
  const { groups } = outline(draft);
  const owners = new Map(
    groups
      .filter(({ section }) => !draft.has([...section, "names"]))
      .flatMap(({ section, names = [] }) =>
        names.map((name) => [name, `the name of a node in ${formatPath(section)}`]),
      ),
  );
  for (const path of groups.flatMap(({ section }) => listItems(draft, [...section, "names"]))) {
    const hostname = draft.text(path);
    if (hostname === undefined) continue;
    const name = dropDomain(hostname);
    const owner = owners.get(name);
    if (owner === undefined) owners.set(name, `the same as ${formatPath(path)}`);
    else
      draft.problem(path, {
        message: `${formatPath(path)} is ${name}, ${owner}`,
        hint: "give each node its own name",
      });
  }
}

function checkReferences(draft: Draft, section: Path): void {
  const { groups } = outline(draft);
  if (groups.some(({ names }) => names === undefined) || !draft.isIntact(POOLS)) return;
  const names = groups.flatMap(
    (group) => draft.texts([...group.section, "names"])?.map(dropDomain) ?? group.names ?? [],
  );
  for (const name of draft.keys(section)) {
    const path = [...section, name];
    if (!draft.isIntact(path) || names.includes(name)) continue;
    const meant = nearest(dropDomain(name), names);
    const hint = meant === undefined ? `nodes: ${names.join(", ")}` : `did you mean ${meant}?`;
    draft.problem(path, {
      message: `${name} in ${formatPath(section)} is not a node of this cluster`,
      hint,
      part: "key",
    });
  }
}
