import { isLab, nameHypervisor } from "../../formats/backup/origin.ts";
import { createFolderStorage } from "../../clients/storage/folder.ts";
import type { BackupStorage } from "../../clients/storage/storage.ts";
import { sshKeysShape } from "../../formats/secrets/backup-access.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure, isFailure } from "../../support/errors/failure.ts";
import type { FileHistory } from "../../clients/secrets/encrypted-file.ts";
import { findUnknownVersions, type History, type Search } from "../../clients/secrets/history.ts";
import { nameVersion } from "../../formats/secrets/history-name.ts";
import { shortenLineage } from "../../clients/secrets/lineage.ts";
import { listReaders } from "../../clients/secrets/recipients.ts";
import { readAllSecrets, type SecretStore } from "../../clients/secrets/store.ts";
import { createEntry, EMPTY, encryptVersion, getSecret, listBundles } from "../../clients/secrets/version.ts";
import type { Version } from "../../formats/secrets/store-file.ts";
import type { Castle } from "../../spec/castle.ts";
import { abortAfter } from "../../support/abort-after.ts";
import { exists } from "../../support/exists.ts";
import { interruptible } from "../../support/interruptible.ts";
import { parseJson } from "../../support/json.ts";
import { addStoredAccess } from "../backup/location/access.ts";
import { locateUsualFolder } from "../backup/location/folder.ts";
import { type CastleContext, resolvePaths } from "../context/context.ts";
import { keysFolder } from "../../formats/backup/rotation-record.ts";

/** Milliseconds. A repair must not wait for the backup location, which may be down for the same reason. */
const [LIST_TIMEOUT_MS, FILE_TIMEOUT_MS] = [4_000, 30_000];

/** Clusters whose backup location has timed out during this command. */
const unreachable = new WeakMap<Castle, CastleError>();
const warned = new WeakMap<Castle, Set<string>>();
/** Clusters whose command is about to set up the login to their SFTP server, and will itself say why that fails. */
export const awaitingLogin = new WeakSet<Castle>();

/**
 * Returns the origin in the names of saved versions, such as "lab:fort". Versions from Infisical get another one,
 * because they do not record their ancestors and so must not be merged into a file automatically.
 */
export function nameOrigin(castle: Castle, hypervisor = nameHypervisor(castle)): string {
  return `${hypervisor}${castle.secrets?.kind === "infisical" ? " infisical" : ""}`;
}

/** In the user's state folder. */
export function openLocalHistory(context: CastleContext): History {
  const storage = createFolderStorage(resolvePaths(context).secrets);
  return createHistory(storage.description, context.castle.name, (_, work) => work(storage));
}

/**
 * The history next to the backups, if the cluster has a backup location.
 * @param version has the S3 key of the schedule, for a shell that has none or one for something else
 */
export async function openBackupHistory(
  context: CastleContext,
  version: Version,
  place?: string,
): Promise<History | undefined> {
  const { castle } = context;
  const { path: usual, isRefused } = locateUsualFolder(context);
  const location = place ?? castle.backup.to ?? ((await exists(usual)) ? usual : undefined);
  if (location === undefined) return undefined;
  if (place === undefined && isRefused === true) return undefined;
  const { openLocation } = await import("../backup/location/open-location.ts");
  // The store may be in the middle of the write that saves this version.
  const sshKeys =
    sshKeysShape.safeParse(parseJson(getSecret(version, "backup-ssh")?.reveal() ?? "")).data ?? {};
  const withoutKey = { ...context, env: { ...context.env, AWS_ACCESS_KEY_ID: undefined } };
  const stored = await addStoredAccess(withoutKey, {
    get: (name) => Promise.resolve(getSecret(version, name)),
  });
  return createHistory(location, `${keysFolder(castle.name)}/secrets`, async (timeout, work) => {
    const known = place === undefined ? unreachable.get(castle) : undefined;
    if (known !== undefined) throw known;
    const signal = abortAfter(context.signal, timeout);
    const attempt = async (access: CastleContext) =>
      work(openLocation({ ...access, sshKeys, signal }, place, { deadline: timeout }));
    const done = stored === withoutKey ? attempt(context) : attempt(context).catch(() => attempt(stored));
    return interruptible(signal, done).catch((error: unknown) => {
      if (!signal.aborted || context.signal.aborted) throw error;
      const message = `${location} did not respond within ${timeout / 1000} s`;
      const late = new CastleError("backup/place", { message, hint: "castle backup list" });
      if (place === undefined) unreachable.set(castle, late);
      throw late;
    });
  });
}

function createHistory(
  location: string,
  folder: string,
  call: <T>(timeout: number, work: (storage: BackupStorage) => Promise<T>) => Promise<T>,
): History {
  return {
    description: `${location}/${folder}`,
    list: async () =>
      (await call(LIST_TIMEOUT_MS, (storage) => storage.list(folder))).map(({ name }) => name),
    read: async (name) =>
      (await call(FILE_TIMEOUT_MS, (storage) => storage.read(`${folder}/${name}`)))?.toString(),
    write: (name, armored) =>
      call(FILE_TIMEOUT_MS, (storage) => storage.write(`${folder}/${name}`, Buffer.from(armored))),
  };
}

/** A store without Talos secrets belongs to a new cluster, unless a backup is being restored. */
export function createSearch(
  { castle, restored }: CastleContext,
  known: readonly Version[],
  identity: Search["identity"],
): Search {
  const bundles = known.flatMap(listBundles);
  const hypervisors = [nameHypervisor(castle), restored?.hypervisor ?? []].flat();
  // After a move to other hosts, the history from the old hosts counts too. A restore in a lab is not a move.
  const isMove = hypervisors.every((hypervisor) => !isLab({ hypervisor }));
  const origins = hypervisors.slice(0, isMove ? 2 : 1).map((hypervisor) => nameOrigin(castle, hypervisor));
  const bundle = bundles.length === 0 ? restored?.secrets.get("talos-secrets")?.reveal() : undefined;
  return bundle === undefined
    ? { known, bundles, origins, identity }
    : { known: [], bundles: [bundle], origins, identity };
}

/** Reads only this computer's history, so that `castle kubectl` never waits for the backup location. */
export function createFileHistory(context: CastleContext, identity: Search["identity"]): FileHistory {
  return {
    findNewer: async (stored) => {
      const search = createSearch(context, stored, identity);
      const result = await findUnknownVersions(openLocalHistory(context), search).catch(ignoreFailure);
      return result?.found.map(({ version }) => version) ?? [];
    },
    save: (versions, recipient) => saveVersions(context, versions, [recipient]),
  };
}

/**
 * Adds versions to both histories. A failure is a warning; a rotation checks by itself that a copy exists.
 * @param own the recipients besides the recorded ones
 */
export async function saveVersions(
  context: CastleContext,
  versions: readonly Version[],
  own: readonly string[],
): Promise<void> {
  const current = versions.at(-1) ?? EMPTY;
  const recipient = (await listReaders(current, own)).join(" ");
  if (recipient === "") return;
  const files = new Map(
    versions.map((version) => [nameVersion(version, nameOrigin(context.castle)), version]),
  );
  for (const history of [openLocalHistory(context), await openBackupHistory(context, current)]) {
    if (history === undefined) continue;
    try {
      const present = await history.list();
      for (const [name, version] of files)
        if (!present.includes(name))
          await history.write(name, await encryptVersion(shortenLineage(version), recipient));
    } catch (error) {
      warnOfHistory(context, history, error);
    }
  }
}

/** Reports a failure as a warning, once for each history. @throws an unexpected error */
export function warnOfHistory(
  { castle, report }: CastleContext,
  { description }: History,
  error: unknown,
): void {
  if (!isFailure(error)) throw error;
  const isAboutLogin = ["isRefused", "isUnreachable", "unknownHost"].some((key) => key in error.details);
  if (isAboutLogin && awaitingLogin.has(castle)) return;
  const known = warned.get(castle) ?? new Set();
  if (known.has(description)) return;
  warned.set(castle, known.add(description));
  report({
    type: "warning",
    message: `The secrets were not synced with their history in ${description}. ${error.message}`,
    hint: "when that is fixed: castle secrets sync",
  });
}

/** The content of a store that has no versions of its own. */
export async function captureVersion(store: SecretStore): Promise<Version> {
  const times = new Map((await store.list()).map(({ name, kept }) => [name, Date.parse(kept) || 0]));
  const entries = Object.entries(await readAllSecrets(store)).flatMap(([name, value]) =>
    value === undefined ? [] : [[name, createEntry(value.reveal(), [], times.get(name))] as const],
  );
  return { entries: Object.fromEntries(entries), ancestors: [] };
}
