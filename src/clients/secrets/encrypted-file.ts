import { readFile, rm } from "node:fs/promises";
import { CastleError } from "../../support/errors/castle-error.ts";
import { decodeText } from "../../support/decode-text.ts";
import { createLimiter } from "../../support/limiter.ts";
import type { Secret } from "../../support/secret.ts";
import { writeFileAtomic } from "../../support/write-file.ts";
import { deriveRecipient } from "./age.ts";
import { splitKeys } from "./former-keys.ts";
import { assertNoConflicts, type Merge, mergeVersions, splitConflict } from "./merge.ts";
import { preferCurrentKey } from "./recipients.ts";
import { type SecretStore, type SecretValues, assertSameCastle } from "./store.ts";
import {
  addFormerIdentities,
  changeVersion,
  decryptVersion,
  EMPTY,
  encryptVersion,
  getSecret,
  listChanged,
} from "./version.ts";
import type { Version } from "../../formats/secrets/store-file.ts";

export interface EncryptedFile {
  readonly path: string;
  /** Receives the file that it has to open, if there is one. */
  readonly identity: (locked: string | undefined) => Promise<Secret>;
  readonly now: () => Date;
  readonly history?: FileHistory | undefined;
}

export interface FileHistory {
  /** The versions that those in the file do not include. */
  findNewer(stored: readonly Version[]): Promise<readonly Version[]>;
  /** @param versions the current one is last @param recipient that of the file */
  save(versions: readonly Version[], recipient: string): Promise<void>;
}

interface FileContent extends Merge {
  /** None without a file, and two if it has conflict markers. */
  readonly stored: readonly Version[];
  readonly newer: readonly Version[];
  /** The entries whose current value is not the one in the file. */
  readonly outdated: readonly string[];
}

export interface FileStore extends SecretStore {
  inspect(): Promise<FileContent>;
  /** Adds the file's versions to the history, without changing the file. */
  archive(): Promise<void>;
  /** @param sources further versions that it was merged from */
  replace(version: Version, sources?: readonly Version[]): Promise<void>;
  /** For a file without a history. The file is deleted with its last entry. */
  remove(names: readonly string[]): Promise<void>;
}

/**
 * A store in one age-encrypted, armored file that may be committed. Git can revert the file or leave two versions in it,
 * so its content is what these and the history merge to.
 */
export function encryptedFileStore({ path, identity, now, history }: EncryptedFile): FileStore {
  // Decrypted once, and again only when the file has changed.
  let opened: { readonly text: string | undefined; readonly content: Promise<FileContent> } | undefined;

  const open = async (text: string | undefined): Promise<FileContent> => {
    const stored = text === undefined ? [] : await decryptFile(text, await identity(path), path);
    return combine(stored, (await history?.findNewer(stored)) ?? []);
  };
  const inspect = async (): Promise<FileContent> => {
    const text = await readText(path);
    if (opened === undefined || opened.text !== text) opened = { text, content: open(text) };
    return opened.content;
  };
  const findRecipient = async (version: Version) =>
    deriveRecipient(await preferCurrentKey(await identity(undefined), version));
  const replace = async (version: Version, sources: readonly Version[] = []): Promise<void> => {
    const recipient = await findRecipient(version);
    await history?.save([...(await inspect()).stored, ...sources, version], recipient);
    const text = await encryptVersion(version, recipient);
    await writeFileAtomic(path, text);
    opened = { text, content: Promise.resolve(combine([version], [])) };
  };
  const archive = async (): Promise<void> => {
    const { stored, version, conflicts } = await inspect();
    assertNoConflicts(path, conflicts);
    if (version !== EMPTY) await history?.save([...stored, version], await findRecipient(version));
  };
  const put = async (values: SecretValues): Promise<void> => {
    const { version, conflicts } = await inspect();
    const { entries } = version;
    assertSameCastle(
      path,
      entries["talos-secrets"]?.value,
      values["talos-secrets"],
      (name) => values[name]?.reveal() ?? entries[name]?.value,
    );
    // Re-encrypting unchanged values would only add noise to the repository.
    const changed = Object.entries(values).flatMap(([name, secret]) =>
      secret === undefined || entries[name]?.value === secret.reveal()
        ? []
        : [[name, secret.reveal()] as const],
    );
    if (changed.length === 0) return;
    assertNoConflicts(path, conflicts);
    await replace(changeVersion(version, new Map(changed), now()));
  };
  const sync = async (): Promise<readonly string[]> => {
    const { stored, version, conflicts, outdated } = await inspect();
    assertNoConflicts(path, conflicts);
    await (outdated.length > 0 || stored.length > 1 ? replace(version) : archive());
    return outdated;
  };
  const remove = async (names: readonly string[]): Promise<void> => {
    const { version } = await inspect();
    const left = Object.entries(version.entries).filter(([name]) => !names.includes(name));
    if (left.length === Object.keys(version.entries).length) return;
    await (left.length === 0
      ? rm(path, { force: true })
      : replace({ ...version, entries: Object.fromEntries(left) }));
  };
  /** One after the other: each writes the whole file. */
  const enqueue = createLimiter(1);
  return {
    description: path,
    inspect,
    archive,
    replace,
    remove: (names) => enqueue(() => remove(names)),
    get: async (name) => getSecret((await inspect()).version, name),
    put: (values) => enqueue(() => put(values)),
    list: async () => {
      const { version, outdated } = await inspect();
      return Object.entries(version.entries)
        .map(([name, { kept }]) => ({ name, kept, pending: outdated.includes(name) }))
        .sort((one, other) => one.name.localeCompare(other.name));
    },
    sync: () => enqueue(sync),
  };
}

function combine(stored: readonly Version[], newer: readonly Version[]): FileContent {
  const { version, conflicts } = mergeVersions([...stored, ...newer], { isLinear: stored.length === 1 });
  const changed = (stored.length === 0 ? [EMPTY] : stored).flatMap((one) => listChanged(one, version));
  const outdated = [...new Set([...changed, ...conflicts.map(({ name }) => name)])];
  return { stored, newer, version, conflicts, outdated };
}

async function readText(path: string): Promise<string | undefined> {
  return readFile(path).then(decodeText, (error: NodeJS.ErrnoException) => {
    if (error.code === "ENOENT") return undefined;
    throw new CastleError("secrets/unreadable", {
      message: `${path} cannot be read: ${error.message}`,
      hint: "run castle as the user who created the cluster",
      cause: error,
    });
  });
}

/** The versions in the text of a store that the identity opens. */
export async function decryptSides(text: string, identity: Secret): Promise<readonly Version[]> {
  const sides = await Promise.all(splitConflict(text).map((side) => decryptVersion(side.trim(), identity)));
  return sides.filter((side) => side !== undefined);
}

async function decryptFile(text: string, identity: Secret, path: string): Promise<readonly Version[]> {
  const count = splitConflict(text).length;
  let versions = await decryptSides(text, identity);
  if (versions.length < count) versions = await decryptSides(text, addFormerIdentities(identity, versions));
  if (versions.length === count) return versions;
  throw new CastleError("secrets/unreadable", {
    message: `${count > 1 ? "A side of the merge conflict in " : ""}${path} cannot be decrypted with this user's age identity: it was encrypted for another one, or is damaged`,
    hint: "set CASTLE_AGE_IDENTITY to the cluster's identity, which castle rotate age-identity may have replaced on another machine. If the identity is current, rename the file, and run castle secrets recover",
  });
}

/** The versions in a store's file; none if it does not exist. @throws CastleError secrets/unreadable */
export async function readVersions(path: string, identity: Secret): Promise<readonly Version[]> {
  const text = await readText(path);
  return text === undefined ? [] : decryptFile(text, identity, path);
}

/** The key of the identity that the file is encrypted for; undefined if there is none, or no such file. */
export async function findFileKey(path: string, identity: Secret): Promise<Secret | undefined> {
  const text = await readText(path);
  if (text === undefined) return undefined;
  for (const key of splitKeys(identity)) if ((await decryptSides(text, key)).length > 0) return key;
  return undefined;
}

/** Encrypts the file for another key, if it exists. @throws CastleError secrets/unreadable, secrets/conflict */
export async function reencryptFile(path: string, identity: Secret, key: Secret): Promise<void> {
  const { version, conflicts } = mergeVersions(await readVersions(path, identity));
  assertNoConflicts(path, conflicts);
  if (version !== EMPTY)
    await writeFileAtomic(path, await encryptVersion(version, await deriveRecipient(key)));
}
