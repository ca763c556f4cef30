import { randomBytes } from "node:crypto";
import { Secret } from "../../support/secret.ts";
import { tryCall } from "../../support/try-call.ts";
import { decryptAge, encryptAge } from "./age.ts";
import { joinKeys, splitKeys } from "./former-keys.ts";
import { FORMER_PREFIX } from "../../formats/secrets/names.ts";
import {
  type Entry,
  type Version,
  joinIds,
  identifyEntry,
  identifyVersion,
  listTimes,
  formatStore,
  parseStore,
} from "../../formats/secrets/store-file.ts";

export const EMPTY: Version = { entries: {}, ancestors: [] };

/** Starts the first ancestor of a store, which all its copies have. */
const ROOT = "root-";

/** @param time milliseconds since 1970 */
export function createEntry(value: string, replaced: readonly Entry[], time = 0): Entry {
  const kept = new Date(Math.max(time, ...replaced.map((one) => Date.parse(one.kept) + 1))).toISOString();
  const earlier = replaced.flatMap(({ lineage }) => lineage);
  return { value, kept, lineage: joinIds([...earlier, identifyEntry({ value, kept })]) };
}

export function changeVersion(version: Version, values: ReadonlyMap<string, string>, now: Date): Version {
  const time = Math.max(now.getTime(), Date.parse(listTimes(version).at(-1) ?? "1970") + 1);
  const entries = { ...version.entries };
  for (const [name, value] of values) entries[name] = createEntry(value, [entries[name] ?? []].flat(), time);
  // IDs are public. The random start keeps them from confirming a guessed password.
  const parent = version === EMPTY ? `${ROOT}${randomBytes(16).toString("hex")}` : identifyVersion(version);
  return { entries, ancestors: [...version.ancestors, parent] };
}

/** The entries that `before` lacks, or has with another value. */
export function listChanged(before: Version, after: Version): readonly string[] {
  const names = Object.keys(after.entries);
  return names.filter((name) => before.entries[name]?.value !== after.entries[name]?.value).toSorted();
}

export function getSecret({ entries }: Version, name: string): Secret | undefined {
  const value = entries[name]?.value;
  return value === undefined ? undefined : new Secret(value);
}

/** The current and the former Talos secrets. Versions that have one in common belong to the same cluster. */
export function listBundles({ entries }: Version): readonly string[] {
  return Object.entries(entries).flatMap(([name, { value }]) =>
    name === "talos-secrets" || name.startsWith(FORMER_PREFIX) ? value : [],
  );
}

/** A version from before the cluster was created belongs to any. */
export function isSameCluster(one: Version, other: Version): boolean {
  const [own, others] = [listBundles(one), listBundles(other)];
  return own.length === 0 || others.length === 0 || own.some((bundle) => others.includes(bundle));
}

/** None if an earlier release has created the store, and several after a merge of separate stores. */
export function listRoots({ ancestors }: Version): readonly string[] {
  return ancestors.filter((id) => id.startsWith(ROOT));
}

/** One cluster can have several stores, such as the one that `castle leave` has left, and that of a later adoption. */
export function isSameStore(one: Version, other: Version): boolean {
  const [own, others] = [listRoots(one), listRoots(other)];
  return own.length + others.length === 0 || own.some((root) => others.includes(root));
}

/** Adds the keys that a rotation has replaced, which open the versions from before it. */
export function addFormerIdentities(identity: Secret, versions: readonly Version[]): Secret {
  const former = versions.map((version) => getSecret(version, "former-age-identities"));
  return joinKeys([identity, ...former].flatMap(splitKeys));
}

/** @param recipient one or more, separated by spaces @returns armored text */
export async function encryptVersion(version: Version, recipient: string): Promise<string> {
  const { armor } = await import("age-encryption");
  return armor.encode(await encryptAge(formatStore(version), recipient));
}

/** @returns undefined if no key fits, or the text is damaged */
export async function decryptVersion(armored: string, identity: Secret): Promise<Version | undefined> {
  const { armor } = await import("age-encryption");
  const sealed = tryCall(() => armor.decode(armored));
  const text = sealed && (await decryptAge(sealed, identity).catch(() => undefined))?.toString();
  return text === undefined ? undefined : parseStore(text);
}
