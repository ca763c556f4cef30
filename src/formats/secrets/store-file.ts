import { z } from "zod";
import { sha256 } from "../../support/sha256.ts";
import { parseJson } from "../../support/json.ts";

/* NAME.secrets.age, the files of its history, and the local copies of a remote store: armored age around this JSON. */

export interface Entry {
  readonly value: string;
  /** When it was written, ISO 8601. It is later than that of the values before it, whatever the clock says. */
  readonly kept: string;
  /** The IDs of this value and of all that it has replaced. */
  readonly lineage: readonly string[];
  /** A release that records no lineage has written it, so it may have replaced more. */
  readonly isUntracked?: boolean;
}

/** The content of a secret store at one time. Like a commit, it knows what it was made from. */
export interface Version {
  readonly entries: Readonly<Record<string, Entry>>;
  /** The IDs of all versions that it includes. */
  readonly ancestors: readonly string[];
  /** Its ID in a history, if that is not the hash of its content. */
  readonly id?: string;
}

/** An entry like the others in the file, because every release reads and keeps unknown entries, but no other field. */
const LINEAGE = "lineage";

const fileShape = z.record(z.string(), z.strictObject({ value: z.string(), kept: z.iso.datetime() }));
const lineageShape = z.object({
  ancestors: z.array(z.string()),
  entries: z.record(z.string(), z.array(z.string())),
});

export function hashShort(text: string): string {
  return sha256(text).slice(0, 12);
}

export function sortUnique(items: readonly string[]): readonly string[] {
  return [...new Set(items)].toSorted();
}

/** Each ID once, at its last position, so that the latest IDs stay at the end. */
export function joinIds(ids: readonly string[]): readonly string[] {
  return [...new Set(ids.toReversed())].toReversed();
}

export function identifyEntry({ value, kept }: Pick<Entry, "value" | "kept">): string {
  return hashShort(`${kept}${value}`);
}

export function identifyVersion({ entries, ancestors, id }: Version): string {
  if (id !== undefined) return id;
  const ids = Object.entries(entries).map(([name, entry]) => `${name}=${identifyEntry(entry)}`);
  return hashShort(sortUnique([...ids, ...ancestors]).join());
}

/** When its entries were written, oldest first. */
export function listTimes({ entries }: Version): readonly string[] {
  return sortUnique(Object.values(entries).map(({ kept }) => kept));
}

export function formatStore(version: Version): string {
  const entries = Object.entries(version.entries);
  const lineage = {
    ancestors: version.ancestors,
    entries: Object.fromEntries(entries.map(([name, entry]) => [name, entry.lineage])),
  };
  const content = {
    ...Object.fromEntries(entries.map(([name, { value, kept }]) => [name, { value, kept }])),
    [LINEAGE]: { value: JSON.stringify(lineage), kept: listTimes(version).at(-1) },
  };
  return JSON.stringify(content);
}

/**
 * A file from before 0.5.0 has no lineage, so each of its values starts one.
 * @returns undefined if the text is not a store
 */
export function parseStore(text: string): Version | undefined {
  const { data } = fileShape.safeParse(parseJson(text));
  if (data === undefined) return undefined;
  const { [LINEAGE]: saved, ...content } = data;
  const known = lineageShape.safeParse(parseJson(saved?.value ?? "")).data;
  const entries = Object.entries(content).map(([name, entry]) => {
    const lineage = joinIds([...(known?.entries[name] ?? []), identifyEntry(entry)]);
    return [
      name,
      { ...entry, lineage, isUntracked: lineage.length !== known?.entries[name]?.length },
    ] as const;
  });
  return { entries: Object.fromEntries(entries), ancestors: known?.ancestors ?? [] };
}

/** The file next to castle.yaml. */
export function storeFileName(castle: string): string {
  return `${castle}.secrets.age`;
}
