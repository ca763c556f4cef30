import { isDeepStrictEqual } from "node:util";
import { tryOrIgnore } from "../../support/try-call.ts";
import { formatAddress, parseAddress } from "../address.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { Castle } from "../castle.ts";
import { formatProblems } from "../problem-text.ts";
import { parseSpec } from "../parse.ts";
import type { PoolSpec } from "../schema-nodes.ts";
import type { Spec } from "../schema.ts";
import { countNodes, type Layout, layoutOf, listNodeAddresses } from "./layout.ts";
import { planMemberChanges } from "./member-changes.ts";
import { BUILT_IN_POOLS, listPoolSections, locatePool } from "./pool-section.ts";
import { lineDifference } from "./line-difference.ts";
import { type YamlChange, editYaml } from "./yaml-edit.ts";
import type { SpecFiles } from "../references.ts";

/** A castle.yaml after an edit, and the cluster that it describes. */
export interface EditedSpec {
  readonly text: string;
  readonly castle: Castle;
}

/**
 * Edits castle.yaml to match this layout with as few changes as possible: a count for consecutive addresses, and a list
 * otherwise. Lab defaults that the edit would shift are written out.
 * @throws CastleError spec/invalid with the problems that the edited spec would have, spec/not-editable
 */
export function editLayout(text: string, file: string, wanted: Layout, files?: SpecFiles): EditedSpec {
  const { castle, spec } = parseOrThrow(text, file, files);
  const { names: _names, ...addresses } = wanted;
  // castle.yaml accepts two only because running clusters have them.
  if (listNodeAddresses(wanted, "controlPlanes").length === 2 && countNodes(castle, "controlPlanes") !== 2) {
    throw new CastleError("spec/invalid", {
      message: `${file} would have 2 control planes, expected an odd number: 2 tolerate no more failures than 1`,
      hint: "nothing was changed; use an odd number: 1, 3 or 5",
      details: { faults: [] },
    });
  }
  for (const pinned of [[], ["workers"], BUILT_IN_POOLS]) {
    const edited = editYaml(text, changesFor(spec, castle, wanted, pinned));
    const after = parseSpec(edited, file, files);
    if ("castle" in after && isDeepStrictEqual(layoutOf(after.castle), addresses)) {
      return { text: edited, castle: after.castle };
    }
  }
  const edited = editYaml(text, changesFor(spec, castle, wanted, BUILT_IN_POOLS));
  parseOrThrow(edited, file, files);
  throw new Error("the edited castle.yaml is valid but has an unexpected layout");
}

/**
 * The smallest edit of the current file or an earlier version, so that reversing a change restores the user's exact
 * text.
 * @param former the versions before castle's edits, newest first
 */
export function smallestEdit(
  { text, former }: { readonly text: string; readonly former: readonly string[] },
  file: string,
  wanted: Layout,
  files?: SpecFiles,
): EditedSpec {
  const direct = editLayout(text, file, wanted, files);
  let [smallest, lines] = [direct, lineDifference(text, direct.text).length];
  const existing = new Set(parseOrThrow(text, file, files).castle.nodes.map(({ name }) => name));
  // A former text may have other names, card addresses or overrides for the nodes that exist now.
  const describe = ({ castle }: EditedSpec) =>
    castle.nodes.map((node) => (existing.has(node.name) ? node : node.name));
  for (const base of former) {
    const edit = tryOrIgnore(() => editLayout(base, file, wanted, files));
    if (edit === undefined || !isDeepStrictEqual(describe(edit), describe(direct))) continue;
    const length = lineDifference(base, edit.text).length;
    if (length < lines) [smallest, lines] = [edit, length];
  }
  return smallest;
}

/** The same spec without a data disk for one node. */
export function turnStorageOff({ text, castle }: EditedSpec, file: string, node: string): EditedSpec {
  const edited = editYaml(text, [{ path: ["nodes", "overrides", node, "storage"], value: "off" }]);
  return { text: edited, castle: parseOrThrow(edited, file, castle.files).castle };
}

/** @throws CastleError spec/invalid */
export function parseOrThrow(text: string, file: string, files?: SpecFiles): { castle: Castle; spec: Spec } {
  const parsed = parseSpec(text, file, files);
  if (!("problems" in parsed)) return parsed;
  throw new CastleError("spec/invalid", {
    message: `${file} would not be valid after this change:\n${formatProblems(parsed.problems, text)}`,
    hint: "nothing was changed; fix these errors, or request a different change",
    details: { faults: parsed.problems },
  });
}

function changesFor(
  spec: Spec,
  castle: Castle,
  wanted: Layout,
  pinned: readonly string[],
): readonly YamlChange[] {
  const now = layoutOf(castle);
  return [
    ...(now.vip === wanted.vip ? [] : [{ path: ["network", "vip"], value: wanted.vip } as const]),
    ...[...listPoolSections(spec)].flatMap(([pool, section]) =>
      groupChanges(pool, section, {
        now: listNodeAddresses(now, pool),
        wanted: listNodeAddresses(wanted, pool),
        pin: pinned.includes(pool),
      }),
    ),
    ...planMemberChanges(spec, castle, wanted),
    ...(now.ingress === wanted.ingress
      ? []
      : [{ path: ["ingress", "address"], value: wanted.ingress } as const]),
    ...(wanted.pool === undefined || now.pool === wanted.pool
      ? []
      : [{ path: ["loadBalancer", "pool"], value: wanted.pool } as const]),
  ];
}

function groupChanges(
  pool: string,
  groupSpec: PoolSpec,
  { now, wanted, pin }: { now: readonly string[]; wanted: readonly string[]; pin: boolean },
): readonly YamlChange[] {
  if (isDeepStrictEqual(now, wanted) && !pin) return [];
  const at = (key: string) => [...locatePool(pool), key] as const;
  const [first] = wanted;
  if (first === undefined) {
    return [
      ...(groupSpec.count === 0 ? [] : [{ path: at("count"), value: 0 }]),
      // The pool starts there again when it grows.
      ...(groupSpec.addresses === undefined || BUILT_IN_POOLS.includes(pool)
        ? []
        : [{ path: at("from"), value: now[0] }]),
      { path: at("addresses"), value: undefined },
    ];
  }
  if (groupSpec.addresses !== undefined) return [{ path: at("addresses"), value: wanted }];
  if (!areConsecutive(wanted)) {
    return [
      { path: at("addresses"), value: wanted },
      { path: at("count"), value: undefined },
      { path: at("from"), value: undefined },
    ];
  }
  const movesFirst = first !== now[0] || (pin && groupSpec.from === undefined);
  return [
    ...(wanted.length === (groupSpec.count ?? now.length)
      ? []
      : [{ path: at("count"), value: wanted.length }]),
    ...(movesFirst ? [{ path: at("from"), value: first }] : []),
  ];
}

function areConsecutive(addresses: readonly string[]): boolean {
  const first = parseAddress(addresses[0] ?? "") ?? 0;
  return addresses.every((address, index) => address === formatAddress(first + index));
}
