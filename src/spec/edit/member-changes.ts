import { formatAddress, parseCidr } from "../address.ts";
import type { Castle } from "../castle.ts";
import { dropDomain } from "../identity.ts";
import type { Spec } from "../schema.ts";
import { type Layout, listNodeAddresses, listTakenAddresses, nextFree } from "./layout.ts";
import { listPoolSections, locatePool } from "./pool-section.ts";
import type { YamlChange } from "./yaml-edit.ts";

const STEMS = new Map([
  ["controlPlanes", "cp"],
  ["workers", "worker"],
]);

/** The changes to per-node settings in castle.yaml when nodes are added or removed. */
export function planMemberChanges(spec: Spec, castle: Castle, wanted: Layout): readonly YamlChange[] {
  return [
    ...extendNames(spec, castle, wanted),
    ...extendCards(spec, castle, wanted),
    ...dropSettings(spec, castle, wanted),
  ];
}

/** Spare names come first, then the given ones, then a continuation. The names of removed nodes stay as spares. */
function extendNames(spec: Spec, castle: Castle, wanted: Layout): readonly YamlChange[] {
  const sections = [...listPoolSections(spec)];
  const taken = new Set([
    ...castle.nodes.map(({ name }) => name),
    ...sections.flatMap(([, { names = [] }]) => [...names, ...names.map(dropDomain)]),
  ]);
  return sections.flatMap(([pool, section]) => {
    const given = wanted.names?.get(pool) ?? [];
    if (section.names === undefined && given.length === 0) return [];
    const present =
      section.names ?? castle.nodes.filter((node) => node.pool === pool).map(({ name }) => name);
    const count = listNodeAddresses(wanted, pool).length;
    // Without `count`, a surplus name would add a node.
    const names = [...new Set([...present, ...given])].slice(0, Math.max(count, present.length));
    for (const name of names) taken.add(name);
    while (names.length < count) {
      const last = names.at(-1) ?? "";
      let name = /\d$/.test(last) ? last : `${castle.name}-${STEMS.get(pool) ?? pool}-${names.length + 1}`;
      while (taken.has(name))
        name = name.replace(/\d+$/, (digits) => String(BigInt(digits) + 1n).padStart(digits.length, "0"));
      taken.add(name);
      names.push(name);
    }
    return names.length === present.length
      ? []
      : [{ path: [...locatePool(pool), "names"] as const, value: names }];
  });
}

/** New nodes get the next addresses of each card's network that castle.yaml does not use. */
function extendCards(spec: Spec, castle: Castle, wanted: Layout): readonly YamlChange[] {
  const cards = [...listPoolSections(spec)].flatMap(([pool, { nics = [] }]) =>
    nics.map(({ addresses = [] }, index) => ({ pool, index, addresses })),
  );
  const taken = new Set(
    [
      ...listTakenAddresses(castle),
      ...[...wanted.nodes.values()].flat(),
      ...cards.flatMap(({ addresses }) => addresses),
    ].map((address) => address.split("/")[0]),
  );
  return cards.flatMap(({ pool, index, addresses }) => {
    const network = parseCidr(addresses.at(-1));
    if (network === undefined) return [];
    const added = listNodeAddresses(wanted, pool)
      .slice(addresses.length)
      .flatMap(() => {
        const next = nextFree(network, network.address, (address) => !taken.has(formatAddress(address)));
        taken.add(next);
        return next === undefined ? [] : [`${next}/${network.prefix}`];
      });
    const path = [...locatePool(pool), "nics", index, "addresses"] as const;
    return added.length === 0 ? [] : [{ path, value: [...addresses, ...added] }];
  });
}

/** Deletes the overrides and patches of removed nodes, unless their names stay as spares. */
function dropSettings(spec: Spec, castle: Castle, wanted: Layout): readonly YamlChange[] {
  const removed = new Set(
    [...listPoolSections(spec)].flatMap(([pool, { names }]) =>
      castle.nodes
        .filter((node) => node.pool === pool && names === undefined)
        .slice(listNodeAddresses(wanted, pool).length)
        .map(({ name }) => name),
    ),
  );
  const entries = Object.keys(spec.adopted?.nodes ?? {})
    .filter((name) => removed.has(name))
    .map((name): YamlChange => ({ path: ["adopted", "nodes", name], value: undefined }));
  const settings = (["overrides", "patches"] as const).flatMap((key): readonly YamlChange[] => {
    const names = Object.keys(spec.nodes?.[key] ?? {});
    const gone = names.filter((name) => removed.has(name));
    if (gone.length > 0 && gone.length === names.length) return [{ path: ["nodes", key], value: undefined }];
    return gone.map((name) => ({ path: ["nodes", key, name], value: undefined }));
  });
  return [...entries, ...settings];
}
