import { CastleError } from "../../support/errors/castle-error.ts";
import { completeLineage } from "./lineage.ts";
import { FORMER_PREFIX } from "../../formats/secrets/names.ts";
import { createEntry, EMPTY, isSameCluster } from "./version.ts";
import {
  type Entry,
  identifyEntry,
  identifyVersion,
  joinIds,
  type Version,
} from "../../formats/secrets/store-file.ts";

/** An entry that was changed in several places, each without knowing of the others. */
export interface Conflict {
  readonly name: string;
  /** Oldest first. */
  readonly candidates: readonly Entry[];
}

export interface Merge {
  /** For a conflict, it has the value of the first version. It must not be stored then. */
  readonly version: Version;
  readonly conflicts: readonly Conflict[];
}

const BUNDLE = "talos-secrets";
/** They only work with the Talos secrets that they were made from. */
const FOLLOWS_BUNDLE = /^(talosconfig|kubeconfig|ca-rotation)$/;
/** Issued again or read from the cluster, so the later value is right. */
export const LATEST_WINS =
  /^(talosconfig|kubeconfig|certificate-|external-volumes|saved-claims|literal-placeholders|backup-(settings|lineage)|begun-|handed-over|machine-records)/;
export const IRREPLACEABLE = /^(talos-secrets|disk-key|sops-age-key|volumes-key)$/;
/** One key on each line. */
export const LISTS = /^(former-(age-identities|sops-keys|volumes-keys)|sops-own-keys|backup-recipients)$/;
/** Where a rotation puts the value that it replaces. This also orders the values of a file without a lineage. */
const RETIRED_IN: Readonly<Record<string, string>> = {
  [BUNDLE]: FORMER_PREFIX,
  "sops-age-key": "former-sops-keys",
  "sops-own-keys": "former-sops-keys",
  "volumes-key": "former-volumes-keys",
};

interface MergeOptions {
  /** Resolves conflicts: the position of the candidate to use, by entry. The others are kept as copies. */
  readonly choices?: ReadonlyMap<string, number>;
  /** Git has reported no conflict, so the time orders a value without a lineage. */
  readonly isLinear?: boolean;
}

/**
 * Merges versions of a store by entry. A value wins over those that it has replaced, so neither the order of the
 * versions nor a clock can bring an old one back.
 */
export function mergeVersions(all: readonly Version[], { choices, isLinear }: MergeOptions = {}): Merge {
  const included = new Set(all.flatMap(({ ancestors }) => ancestors));
  // The store's own copy of a version has the whole lineage, so it replaces one from the history.
  const byId = new Map(
    [...all, ...all.filter(({ id }) => id === undefined)].map((one) => [identifyVersion(one), one]),
  );
  const versions = [...byId].flatMap(([id, version]) =>
    included.has(id) ? [] : completeLineage(version, byId),
  );
  if (versions.length <= 1) return { version: versions[0] ?? EMPTY, conflicts: [] };
  const entries: Record<string, Entry> = {};
  const conflicts: Conflict[] = [];
  for (const name of new Set([BUNDLE, ...versions.flatMap((version) => Object.keys(version.entries))])) {
    const { found, eligible } = selectEntries(name, versions, entries[BUNDLE]);
    const narrowed = narrowCandidates(name, dropReplaced(eligible), versions);
    const isOrdered =
      isLinear && !IRREPLACEABLE.test(name) && narrowed.some(({ isUntracked }) => isUntracked);
    const candidates = isOrdered ? narrowed.slice(-1) : narrowed;
    const chosen = candidates.length > 1 ? candidates[choices?.get(name) ?? -1] : undefined;
    if (chosen !== undefined) {
      entries[name] = createEntry(chosen.value, found);
      for (const [index, other] of candidates.filter((one) => one !== chosen).entries())
        entries[nameCopy(name, other, index)] = other;
      continue;
    }
    if (candidates.length > 1) conflicts.push({ name, candidates });
    const entry = candidates.find(({ value }) => value === found[0]?.value) ?? candidates[0];
    if (entry !== undefined)
      entries[name] = { ...entry, lineage: joinIds([...found, entry].flatMap(({ lineage }) => lineage)) };
  }
  return { version: { entries, ancestors: joinIds([...included, ...byId.keys()]) }, conflicts };
}

/** Once the Talos secrets are chosen, another cluster's version contributes only the user's values. */
function selectEntries(name: string, versions: readonly Version[], bundle: Entry | undefined) {
  const select = (from: readonly Version[]) => from.flatMap((version) => version.entries[name] ?? []);
  const matching = versions.filter((one) => one.entries[BUNDLE]?.value === bundle?.value);
  const isShared = bundle === undefined || name.startsWith("value-");
  const found = select(versions.filter((one) => isShared || matching.some((own) => isSameCluster(one, own))));
  return {
    found,
    eligible: FOLLOWS_BUNDLE.test(name) && select(matching).length > 0 ? select(matching) : found,
  };
}

/** Each remaining value once, oldest first. */
function dropReplaced(found: readonly Entry[]): readonly Entry[] {
  const current = preferMatching(found, (entry) => {
    const id = identifyEntry(entry);
    return found.every((other) => other.value === entry.value || !other.lineage.includes(id));
  });
  const newestFirst = current.toSorted((one, other) =>
    `${other.kept}${other.value}`.localeCompare(`${one.kept}${one.value}`, "en"),
  );
  return newestFirst
    .filter((entry, index) => newestFirst.findIndex(({ value }) => value === entry.value) === index)
    .toReversed();
}

function narrowCandidates(
  name: string,
  found: readonly Entry[],
  versions: readonly Version[],
): readonly Entry[] {
  if (found.length <= 1 || LATEST_WINS.test(name)) return found.slice(-1);
  if (name === "generation")
    return found.toSorted((one, other) => Number(one.value) - Number(other.value)).slice(-1);
  const prefix = RETIRED_IN[name];
  const retired = new Set(
    versions
      .flatMap(({ entries }) => Object.entries(entries))
      .flatMap(([one, { value }]) => (prefix && one.startsWith(prefix) ? [value, ...value.split("\n")] : [])),
  );
  if (!LISTS.test(name)) return preferMatching(found, ({ value }) => !retired.has(value));
  const lines = [...new Set(found.flatMap(({ value }) => value.split("\n")))];
  return [createEntry(lines.filter((line) => !retired.has(line)).join("\n") || "# none", found)];
}

function preferMatching(entries: readonly Entry[], matches: (entry: Entry) => boolean): readonly Entry[] {
  const matching = entries.filter(matches);
  return matching.length > 0 ? matching : entries;
}

/** The entry for a value that was not chosen. `castle secrets get` reads it, and backups include it. */
export function nameCopy(name: string, { kept }: Pick<Entry, "kept">, index = 0): `value-${string}` {
  return `value-${name.replace(/^value-/, "")}-conflict-${kept.replaceAll(/[-:.]/g, "")}${index === 0 ? "" : `-${index + 1}`}`;
}

/** @throws CastleError secrets/conflict */
export function assertNoConflicts(path: string, conflicts: readonly Conflict[]): void {
  if (conflicts.length === 0) return;
  const listed = conflicts.map(
    ({ name, candidates }) =>
      `${name} (${candidates.map(({ kept }, index) => `${index + 1}: from ${kept}`).join(", ")})`,
  );
  throw new CastleError("secrets/conflict", {
    message: `The versions of ${path} have different values for ${listed.join(", ")}; nothing was overwritten`,
    hint: `castle secrets recover asks which to use, and keeps the others as copies. Without a terminal, add --keep ${conflicts.map(({ name }) => `${name}=NUMBER`).join(",")}`,
    details: { conflicts: conflicts.map(({ name }) => name) },
  });
}

/** The texts that Git could not merge, ours first. A text without conflict markers is returned as it is. */
export function splitConflict(text: string): readonly string[] {
  const lines = text.split(/\r?\n/);
  if (!/^<{7}/m.test(text)) return [lines.join("\n")];
  return (["ours", "theirs"] as const).map((side) => {
    let current: string | undefined;
    const own = lines.filter((line) => {
      const marker = /^([<|=>])\1{6}/.exec(line)?.[1];
      if (marker !== undefined) current = { "<": "ours", "|": "base", "=": "theirs" }[marker];
      return marker === undefined && (current ?? side) === side;
    });
    return own.join("\n");
  });
}
