import { isDeepStrictEqual } from "node:util";
import { copyFields, type Fields } from "../repository/objects.ts";
import { setValue } from "./values.ts";
import { asMapping, asText, isMapping, mergeValues } from "../../../spec/config-tree.ts";

/** For one release. If values remain untried by then, the search calls `onLimit`. */
const MAX_RENDERS = 200;
/** These change with every version of a chart. */
const VERSION_KEY = /^(?:(?:helm\.sh\/)?chart|app\.kubernetes\.io\/version)$|checksum/i;

export interface ValuesTrial {
  readonly values: Fields;
  /** Undefined if the chart fails. */
  readonly render: (values: Fields) => Promise<readonly Fields[] | undefined>;
}

interface Setting {
  readonly path: readonly string[];
  readonly value: unknown;
  /** Its path in the old values. */
  readonly former: readonly string[];
}

/** Each line of each scalar in some objects, as PATH, TEXT, and a count for repetitions, on three lines. */
type Facts = ReadonlySet<string>;
type Change = (value: unknown) => unknown;

const remove: Change = () => undefined;
const alter: Change = (value) => {
  if (typeof value === "boolean") return !value;
  if (typeof value === "number") return value + 1;
  if (typeof value === "string") return value.includes("\n") ? "" : `${value}x`;
  return Array.isArray(value) && value.length > 0 ? [] : undefined;
};

/**
 * Finds the values whose effect on the old chart is gone, and that have no effect on the new one. It changes many values
 * at once, and halves only the groups that touch a difference between the two charts' objects.
 */
export async function searchIgnoredValues(
  before: ValuesTrial,
  after: ValuesTrial,
  isSameChart: boolean,
  onLimit?: () => void,
): Promise<readonly string[]> {
  const { kept, moved } = pairSettings(before.values, after.values);
  const shared = isSameChart ? moved : [...kept, ...moved];
  if (shared.length === 0) return [];
  let renders = 0;
  const render = async (trial: ValuesTrial, settings: readonly Setting[] = [], change = alter) => {
    renders += 1;
    const values = copyFields(trial.values);
    for (const { path, value } of settings) setValue(values, path, change(value));
    const objects = await trial.render(values);
    return objects && listFacts(objects);
  };
  // Both charts get the same values, so that a feature that the commit turns on or off makes no difference.
  const merged = { ...before, values: mergeValues(before.values, after.values) };
  const [mergedFacts, current] = await Promise.all([render(merged), render(after)]);
  const [base, old] = mergedFacts === undefined ? [before, await render(before)] : [merged, mergedFacts];
  if (old === undefined || current === undefined || isDeepStrictEqual(old, current)) return [];

  /** The share of a change's effect on the old chart that the new chart has without the change. */
  const measure = async (settings: readonly Setting[], change: Change) => {
    const facts = await render(
      base,
      settings.map((one) => ({ ...one, path: one.former })),
      change,
    );
    if (facts === undefined) return undefined;
    const [removed, added] = [subtract(old, facts), subtract(facts, old)];
    return Math.max(
      share(removed, (fact) => !current.has(fact)),
      share(added, (fact) => current.has(fact)),
    );
  };
  const isUnused = async (settings: readonly Setting[], change: Change) =>
    isDeepStrictEqual(await render(after, settings, change), current);
  const isUsedWithOldValues = async (settings: readonly Setting[]) => {
    if (isDeepStrictEqual(merged.values, after.values)) return false;
    const trial = { ...after, values: merged.values };
    return !isDeepStrictEqual(await render(trial), await render(trial, settings));
  };
  const search = async (settings: readonly Setting[]): Promise<readonly Setting[]> => {
    if (settings.length > 0 && renders > MAX_RENDERS) onLimit?.();
    if (settings.length === 0 || renders > MAX_RENDERS) return [];
    if (settings.length === 1) {
      if (!(await isUnused(settings, alter)) || !(await isUnused(settings, remove))) return [];
      const lost = (await measure(settings, alter)) ?? (await measure(settings, remove)) ?? 1;
      return lost < 0.5 || (await isUsedWithOldValues(settings)) ? [] : settings;
    }
    if (settings.length > 3 && (await measure(settings, alter)) === 0) return [];
    const half = settings.length >> 1;
    return (await Promise.all([settings.slice(0, half), settings.slice(half)].map(search))).flat();
  };
  const change = { old: [...old], lost: subtract(old, current), gained: subtract(current, old) };
  const open = shared.filter(({ value }) => !isStillShown(value, change));
  // Turning a feature off would hide the effect of its other values.
  const groups = [open.filter(({ value }) => value === true), open.filter(({ value }) => value !== true)];
  return (await Promise.all(groups.map(search)))
    .flat()
    .map(({ path }) => path.join("."))
    .toSorted();
}

/** A new path with the value of a removed one is taken for a move, which may have gone to the wrong place. */
function pairSettings(before: Fields, after: Fields): Record<"kept" | "moved", readonly Setting[]> {
  const [old, current] = [listSettings(before), listSettings(after)];
  const [oldPaths, paths] = [new Set(old.map(identify)), new Set(current.map(identify))];
  const removed = old.filter((one) => !paths.has(identify(one)));
  const moved = current
    .filter((one) => !oldPaths.has(identify(one)))
    .flatMap(({ path, value }) => {
      const equal = removed.filter((one) => isDeepStrictEqual(one.value, value));
      const from =
        equal.find((one) => one.path.at(-1) === path.at(-1)) ?? (equal.length === 1 ? equal[0] : undefined);
      return from === undefined ? [] : [{ path, value, former: from.path }];
    });
  return { kept: current.filter((one) => oldPaths.has(identify(one))), moved };
}

function identify({ path }: Setting): string {
  return path.join("\n");
}

/** A list counts as one value. */
function listSettings(values: Fields, parent: readonly string[] = []): readonly Setting[] {
  return Object.entries(values).flatMap(([key, value]) =>
    isMapping(value)
      ? listSettings(value, [...parent, key])
      : [{ path: [...parent, key], former: [...parent, key], value }],
  );
}

function listFacts(objects: readonly Fields[]): Facts {
  const counts = new Map<string, number>();
  const facts = new Set<string>();
  const visit = (value: unknown, path: string): void => {
    if (Array.isArray(value)) {
      for (const item of value)
        visit(item, path.endsWith(".env") ? `${path}.${asText(asMapping(item)["name"])}` : path);
    } else if (isMapping(value)) {
      for (const [key, inner] of Object.entries(value))
        if (!VERSION_KEY.test(key)) visit(inner, `${path}.${key}`);
    } else {
      for (const line of asText(value).split("\n")) {
        const fact = `${path}\n${line}\n`;
        counts.set(fact, (counts.get(fact) ?? 0) + 1);
        facts.add(`${fact}${counts.get(fact)}`);
      }
    }
  };
  for (const body of objects)
    visit(body["kind"] === "CustomResourceDefinition" ? body["metadata"] : body, asText(body["kind"]));
  return facts;
}

/** Whether the new objects have a string in all the fields where the old ones have it. */
function isStillShown(value: unknown, facts: Record<"old" | "lost" | "gained", readonly string[]>): boolean {
  if (typeof value !== "string" || !/^.{2,500}$/.test(value)) return false;
  const word = new RegExp(`(?<![\\w.-])${value.replaceAll(/\W/g, "\\$&")}(?![\\w.-])`);
  const listFields = (all: readonly string[]) =>
    all
      .filter((fact) => fact.includes(value))
      .flatMap((fact) => {
        const [path = "", text = ""] = fact.split("\n");
        return word.test(text) ? path.split(".").slice(-1) : [];
      });
  const gained = listFields(facts.gained);
  return listFields(facts.old).length > 0 && listFields(facts.lost).every((field) => gained.includes(field));
}

function subtract(facts: Facts, others: Facts): readonly string[] {
  return [...facts].filter((fact) => !others.has(fact));
}

function share(facts: readonly string[], test: (fact: string) => boolean): number {
  return facts.length === 0 ? 0 : facts.filter(test).length / facts.length;
}
