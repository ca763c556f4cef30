import { resolve } from "node:path";
import type { CastleContext } from "../../cluster/context/context.ts";
import { compareSecrets, findRemoteVersions } from "../../cluster/secrets/current-secrets.ts";
import { captureVersion, openLocalHistory } from "../../cluster/secrets/secret-history.ts";
import { loadUserIdentity, openSecretStore, openStoreFile } from "../../cluster/secrets/secret-store.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { type FileStore, readVersions } from "../../clients/secrets/encrypted-file.ts";
import { fitsInfisical } from "../../formats/secrets/infisical-value.ts";
import { assertNoConflicts, type Conflict, mergeVersions, nameCopy } from "../../clients/secrets/merge.ts";
import { RECIPIENTS, FINISHED, isRecordName, formerName, isSecretName } from "../../formats/secrets/names.ts";
import type { SecretValues } from "../../clients/secrets/store.ts";
import {
  addFormerIdentities,
  createEntry,
  EMPTY,
  getSecret,
  isSameCluster,
  isSameStore,
  listBundles,
  listChanged,
} from "../../clients/secrets/version.ts";
import { sortUnique, type Version } from "../../formats/secrets/store-file.ts";
import { exists } from "../../support/exists.ts";
import { Secret } from "../../support/secret.ts";
import { addHomeAuthorities } from "./home-authorities.ts";
import { readCommittedVersions, readSavedVersions, selectVersion } from "./versions.ts";
import { isFailure } from "../../support/errors/failure.ts";
import { quoteForShell } from "../../support/quote.ts";

export interface RecoverOptions {
  /** The path of another copy of the store, or the ID of a version. */
  readonly source: string | undefined;
  /** A backup location other than that of castle.yaml. */
  readonly from?: string;
  /** The number of the value to use, from 1, by the name of an entry with a conflict. */
  readonly keep?: readonly (readonly [string, number])[];
  readonly dryRun: boolean;
}

export interface Recovered {
  /** Also without `entries`, if the file has conflict markers around equal values. */
  readonly changed: boolean;
  readonly entries: readonly string[];
  /** The names under which `castle secrets get` reads the values that were not chosen. */
  readonly copies: readonly string[];
}

/** What the store has now, including what this computer's history adds. */
export async function readCurrentVersion(context: CastleContext): Promise<Version> {
  return (await openStoreFile(context)?.inspect())?.version ?? captureVersion(openSecretStore(context));
}

/**
 * Brings the store up to date from all its versions that this computer can reach.
 * @throws CastleError secrets/conflict, secrets/no-version
 */
export async function recoverSecrets(context: CastleContext, options: RecoverOptions): Promise<Recovered> {
  const [file, current] = [openStoreFile(context), await readCurrentVersion(context)];
  const given = await readSource(context, current, options);
  for (const version of given) assertSameCluster(current, version);
  const isLost = [current, ...given].flatMap(listBundles).length === 0;
  const isWanted = isLost || (file === undefined && given.length === 0);
  const sources = [...given, ...(isWanted ? await findNewest(context, current, options) : [])];
  if (file !== undefined && [current, ...sources].flatMap(listBundles).length === 0)
    sources.push(...(await readCommittedVersions(context, file.description)));
  if (current === EMPTY && sources.length === 0) {
    throw new CastleError("secrets/no-version", {
      message: `castle found no secrets of this cluster that this age identity opens: not in ${openLocalHistory(context).description}, in Git, or in a backup location that it could read`,
      hint: `get ${context.castle.name}.secrets.age from another computer. castle secrets history also lists the versions of other hypervisors, and --from PLACE reads another backup location`,
    });
  }
  if (file !== undefined) return mergeIntoFile(context, file, sources, options);
  // Nothing reverts Infisical, so what it has is current.
  const found = sources.toReversed().flatMap((version) => Object.entries(version.entries));
  const newest = { ...EMPTY, entries: Object.fromEntries(found) };
  const missing = Object.entries(newest.entries).filter(([name]) => current.entries[name] === undefined);
  const entries = missing.flatMap(([name, { value }]) => {
    if (fitsInfisical(value)) return name;
    context.report({
      type: "warning",
      message: `${name} is too large for Infisical, and stays in the history`,
    });
    return [];
  });
  if (!options.dryRun) {
    const store = openSecretStore(context);
    await store.put(selectValues(newest, entries));
    await store.sync();
  }
  return { changed: entries.length > 0, entries, copies: [] };
}

/**
 * Checks the store against the cluster, because it may be outdated although no newer version was found.
 * @throws CastleError as the guard does
 */
export async function assertRecovered(context: CastleContext, from: string | undefined): Promise<void> {
  await compareSecrets(context).catch(async (error: unknown) => {
    if (!isFailure(error) || openStoreFile(context) === undefined) throw error;
    const current = await readCurrentVersion(context);
    const later = (await readSavedVersions(context, current, from)).find(
      ({ version, isOwnOrigin }) =>
        version &&
        isOwnOrigin &&
        !isSameCluster(version, current) &&
        dateBundle(version) > dateBundle(current),
    );
    if (later === undefined) throw error;
    throw new CastleError(error.code, {
      message: `${error.message}. The history has the secrets of a later cluster with this name`,
      hint: `to use them, rename ${context.castle.name}.secrets.age, and run castle secrets recover ${later.id}${from === undefined ? "" : ` --from ${quoteForShell(from)}`}`,
    });
  });
}

function dateBundle({ entries }: Version): string {
  return entries["talos-secrets"]?.kept ?? "";
}

async function readSource(context: CastleContext, current: Version, { source, from }: RecoverOptions) {
  if (source === undefined) return [];
  const path = resolve(context.cwd, source);
  if (!(await exists(path))) return [selectVersion(await readSavedVersions(context, current, from), source)];
  return readVersions(path, addFormerIdentities(await loadUserIdentity(context, path), [current]));
}

/** All versions of the cluster that was changed last, newest first. */
async function findNewest(context: CastleContext, current: Version, { from }: RecoverOptions) {
  const saved = await readSavedVersions(context, current, from);
  const own = saved.flatMap(({ version, isOwnOrigin }) =>
    version && isOwnOrigin && isSameCluster(version, current) ? version : [],
  );
  const created = own.filter((version) => listBundles(version).length > 0);
  const [newest] = created;
  if (newest === undefined) return own.slice(0, 1);
  const versions = created.filter(
    (version) => isSameCluster(version, newest) && isSameStore(version, newest),
  );
  if (versions.length < created.length) {
    context.report({
      type: "warning",
      message: `The history has several stores of clusters named ${context.castle.name}; castle uses the one that was changed last`,
      hint: "castle secrets history lists them. To use another, rename the recovered file, and run castle secrets recover VERSION",
    });
  }
  return versions;
}

async function mergeIntoFile(
  context: CastleContext,
  file: FileStore,
  sources: readonly Version[],
  options: RecoverOptions,
): Promise<Recovered> {
  const { stored, newer } = await file.inspect();
  const known = [...stored, ...newer, ...sources];
  const remote = await findRemoteVersions(context, mergeVersions(known).version, options.from);
  const all = [...known, ...remote.map(({ version }) => version)];
  const choices = new Map<string, number>();
  const copies: string[] = [];
  const isLinear = stored.length === 1 && options.source === undefined;
  let merge = mergeVersions(all, { isLinear });
  // One at a time, because the choice of the Talos secrets decides other entries.
  for (let [conflict] = merge.conflicts; conflict !== undefined; [conflict] = merge.conflicts) {
    const { name, candidates } = conflict;
    const choice = await choose(context, conflict, stored, options);
    if (choice === undefined) break;
    copies.push(...candidates.toSpliced(choice, 1).map((other, index) => nameCopy(name, other, index)));
    merge = mergeVersions(all, { isLinear, choices: choices.set(name, choice) });
  }
  assertNoConflicts(file.description, merge.conflicts);
  const version = await addHomeAuthorities(context, merge.version);
  const changed = (stored.length === 0 ? [EMPTY] : stored).flatMap((one) => listChanged(one, version));
  const isDue = changed.length > 0 || stored.length > 1;
  if (isDue && !options.dryRun) await file.replace(version, all);
  return {
    changed: isDue,
    entries: sortUnique([...changed, ...choices.keys()]).filter((name) => !copies.includes(name)),
    copies: copies.map((name) => name.replace(/^value-/, "")),
  };
}

/** @returns the position of the candidate to use, if the user has chosen one */
async function choose(
  { ask }: CastleContext,
  { name, candidates }: Conflict,
  stored: readonly Version[],
  { keep = [], dryRun }: RecoverOptions,
): Promise<number | undefined> {
  const [, number] = keep.find(([entry]) => entry === name || `value-${entry}` === name) ?? [];
  if (number !== undefined) return number <= candidates.length ? number - 1 : undefined;
  const sides = stored.length > 1 ? ['Git\'s "ours"', 'Git\'s "theirs"'] : ["in the file"];
  const lines = candidates.map(({ kept, value }, index) => {
    const side = sides[stored.findIndex(({ entries }) => entries[name]?.value === value)];
    return `  ${index + 1}. stored at ${kept}, ${side ?? "from another version"}\n`;
  });
  let question = `${name} has ${candidates.length} values. castle uses one, and keeps a copy of the rest:\n${lines.join("")}`;
  for (const index of dryRun ? [] : [...candidates.keys()].toReversed()) {
    if ((await ask?.(`${question}Use value ${index + 1}?`)) === true) return index;
    question = "";
  }
  return undefined;
}

function selectValues(version: Version, names: readonly string[]): SecretValues {
  return Object.fromEntries(names.filter(isSecretName).map((name) => [name, getSecret(version, name)]));
}

function assertSameCluster(current: Version, other: Version): void {
  if (isSameCluster(current, other)) return;
  throw new CastleError("secrets/conflict", {
    message: "That version belongs to another cluster with the same name; nothing was overwritten",
    hint: "run castle secrets recover VERSION in a folder that has only that cluster's castle.yaml",
  });
}

/** A rollback leaves these entries alone: replaced keys, the number of rotation steps, and the recipients. */
const NOT_ROLLED_BACK = new RegExp(`^(former-|generation$|${RECIPIENTS}$)`);

export interface RollbackPlan {
  /** The names of the entries that change. */
  readonly entries: readonly string[];
  /** Those of them that the earlier version lacks. */
  readonly cleared: readonly string[];
  readonly values: SecretValues;
}

/**
 * The values that give entries the content of an earlier version again. Only reads.
 * @param id "none" is a version without entries, so that a record can be cleared on a computer without a history
 * @param names if empty, all entries
 * @returns in `cleared`, the records that the version does not have
 * @throws CastleError secrets/no-version, secrets/no-value, secrets/conflict
 */
export async function planRollback(
  context: CastleContext,
  id: string,
  names: readonly string[],
  from?: string,
): Promise<RollbackPlan> {
  const current = await readCurrentVersion(context);
  const saved = id === "none" ? EMPTY : selectVersion(await readSavedVersions(context, current, from), id);
  assertSameCluster(current, saved);
  // A version from before an operation has no record of it.
  const absent = names.filter((name) => isRecordName(name) && Object.hasOwn(current.entries, name));
  const finished = Object.fromEntries(absent.map((name) => [name, createEntry(FINISHED, [])]));
  const earlier = { ...saved, entries: { ...finished, ...saved.entries } };
  const wanted = names.map((name) => {
    const entry = [name, `value-${name}`].find((one) => Object.hasOwn(earlier.entries, one));
    if (entry !== undefined) return entry;
    const message = `Version ${id} has no entry ${JSON.stringify(name.replace(/=.*/s, ""))}`;
    throw new CastleError("secrets/no-value", { message, hint: "castle secrets history" });
  });
  if (wanted.includes("talos-secrets")) wanted.push("talosconfig", "kubeconfig", "ca-rotation");
  const entries = listChanged(current, earlier).filter(
    (name) =>
      isSecretName(name) && !NOT_ROLLED_BACK.test(name) && (names.length === 0 || wanted.includes(name)),
  );
  const bundle = entries.includes("talos-secrets") ? getSecret(current, "talos-secrets") : undefined;
  const archived = bundle && {
    [formerName(bundle)]: bundle,
    "ca-rotation": getSecret(earlier, "ca-rotation") ?? new Secret(FINISHED),
  };
  const cleared = entries.filter((name) => !Object.hasOwn(saved.entries, name));
  return { entries, cleared, values: { ...archived, ...selectValues(earlier, entries) } };
}
