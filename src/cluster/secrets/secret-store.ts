import { existsSync } from "node:fs";
import { join } from "node:path";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { Report } from "../../support/journal/step.ts";
import { homeOf } from "../../formats/home/paths.ts";
import { withRenewedCredentials } from "../infrastructure/saved-credentials.ts";
import { encryptedFileStore, type FileStore, findFileKey } from "../../clients/secrets/encrypted-file.ts";
import { joinKeys, splitKeys } from "../../clients/secrets/former-keys.ts";
import { ageIdentity } from "../../clients/secrets/identity.ts";
import { infisicalStore } from "../../clients/secrets/infisical.ts";
import { offlineStore, type OfflineStoreOptions } from "../../clients/secrets/offline-store.ts";
import { extendStore, type SecretStore } from "../../clients/secrets/store.ts";
import type { SecretName } from "../../formats/secrets/names.ts";
import { nameFormerValue } from "../../formats/secrets/former-value.ts";
import { hashShort, identifyVersion, type Version, storeFileName } from "../../formats/secrets/store-file.ts";
import type { Castle } from "../../spec/castle.ts";
import { Secret } from "../../support/secret.ts";
import { type CastleContext, type HostContext, resolvePaths } from "../context/context.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { deriveRecipient } from "../../clients/secrets/age.ts";
import { listReaders, preferCurrentKey } from "../../clients/secrets/recipients.ts";
import { isCi } from "../../support/ci.ts";
import { captureVersion, createFileHistory, saveVersions } from "./secret-history.ts";
import type { InfisicalCredentials } from "../../clients/secrets/infisical-client.ts";

/** The names that Infisical's own command line uses. */
export const CLIENT_ID = "INFISICAL_UNIVERSAL_AUTH_CLIENT_ID";
export const CLIENT_SECRET = "INFISICAL_UNIVERSAL_AUTH_CLIENT_SECRET";

/** Clusters whose store did not respond before the run began: each further attempt would cost seconds. */
const unreachableStores = new WeakMap<Castle, CastleError>();

/**
 * The store of the spec.
 * @param report if given, an unreachable store is only a warning, and new secrets are stored later. Otherwise a secret
 *   that is not on this machine either is an error.
 */
export function openSecretStore(context: CastleContext, report?: Report): SecretStore {
  const { castle, folder, now } = context;
  const { secretsWaiting } = homeOf(folder, castle.name);
  const warn = (reason: CastleError) => warnOffline(report ?? context.report, reason, secretsWaiting);
  const store = createStore(context, {
    offlineError: unreachableStores.get(castle),
    ...(report === undefined ? { onQueued: warn } : { onOffline: warn }),
  });
  return extendStore(withRenewedCredentials(store, now), {
    archiveValue: (name) => archiveValue(context, store, name),
  });
}

type StoreOptions = Pick<OfflineStoreOptions, "offlineError" | "onOffline" | "onQueued">;

function createStore(context: CastleContext, options: StoreOptions): SecretStore {
  const { castle } = context;
  const encrypted = (path: string) => openPlainFile(context, path);
  const { secrets = { kind: "file" } } = castle;
  const [file, secretsCopy, secretsWaiting] = listStoreFiles(context);
  const withLocalCopy = (remote: SecretStore, earlier?: SecretStore) =>
    offlineStore({
      ...options,
      remote,
      earlier,
      isRestore: context.restored !== undefined,
      copy: encrypted(secretsCopy),
      waiting: encrypted(secretsWaiting),
    });
  switch (secrets.kind) {
    case "file":
      // After a change from another store, the secrets are only in its local copy until the file has them.
      return existsSync(file) || !existsSync(secretsCopy)
        ? createFileStore(context)
        : withLocalCopy(createFileStore(context));
    case "infisical": {
      const login = () => readInfisicalLogin(context);
      const remote = infisicalStore({ ...secrets, castle: castle.name, login, report: context.report });
      return withHistory(context, withLocalCopy(remote, encrypted(file)));
    }
    default:
      return secrets satisfies never;
  }
}

/** One of `listStoreFiles`, without a history. */
export function openPlainFile(context: CastleContext, path: string): FileStore {
  return encryptedFileStore({
    path,
    identity: (locked) => loadFileIdentity(context, locked),
    now: context.now,
  });
}

/** Undefined: the secrets are in Infisical. */
export function openStoreFile(context: CastleContext): FileStore | undefined {
  return context.castle.secrets?.kind === "infisical" ? undefined : createFileStore(context);
}

function createFileStore(context: CastleContext): FileStore {
  const [path] = listStoreFiles(context);
  const identity = (locked?: string) => loadFileIdentity(context, locked);
  const history = context.isTemporary ? undefined : createFileHistory(context, () => identity(path));
  return encryptedFileStore({ path, identity, now: context.now, history });
}

/** While Infisical is offline, a new secret would otherwise exist only in the checkout. */
function withHistory(context: CastleContext, store: SecretStore): SecretStore {
  return extendStore(store, {
    put: async (values) => {
      await store.put(values);
      await saveCaptured(context, store);
    },
  });
}

async function saveCaptured(context: CastleContext, store: SecretStore): Promise<Version | undefined> {
  const captured = await captureVersion(store).catch(ignoreFailure);
  if (captured === undefined || Object.keys(captured.entries).length === 0) return undefined;
  const identity = await preferCurrentKey(await loadFileIdentity(context), captured);
  // IDs are public. Without Talos secrets or a key in the hash, one would confirm a guessed password.
  const id = hashShort(`${identity.reveal()}${identifyVersion(captured)}`);
  const version = captured.entries["talos-secrets"] === undefined ? { ...captured, id } : captured;
  const isKept = !isCi(context.env) || context.env["CASTLE_AGE_IDENTITY"] !== undefined;
  await saveVersions(context, [version], isKept ? [await deriveRecipient(identity)] : []);
  return version;
}

/** Saves the current version first, because the user may have deleted the history, or edited the value in Infisical. */
async function archiveValue(context: CastleContext, store: SecretStore, name: SecretName) {
  if (context.isTemporary === true) return undefined;
  const file = openStoreFile(context);
  await file?.archive();
  const version = file === undefined ? await saveCaptured(context, store) : (await file.inspect()).version;
  const entry = version?.entries[name];
  if (version === undefined || entry === undefined || entry.value !== (await store.get(name))?.reveal())
    return undefined;
  // A computer that has missed a rotation of its identity cannot read the history that it writes.
  const own = await deriveRecipient(await preferCurrentKey(await loadFileIdentity(context), version));
  if (!(await listReaders(version, [own])).includes(own)) return undefined;
  const { hasDurableCopy } = await import("./durable-history.ts");
  return (await hasDurableCopy(context, version).catch(ignoreFailure))
    ? nameFormerValue(name, entry)
    : undefined;
}

/**
 * Reports what the store refuses before parts are built or a lab is started. An unreachable store does not stop the run.
 * @throws CastleError secrets/…
 */
export async function assertSecretsUsable(context: CastleContext): Promise<void> {
  const onOffline: OfflineStoreOptions["onOffline"] = (reason, found) => {
    if (found === "away") unreachableStores.set(context.castle, reason);
  };
  await createStore(context, { onOffline }).get("talos-secrets");
}

/**
 * The age identity of this user. For a cluster, the key that its secrets are encrypted for comes first, so that a new
 * key for one cluster leaves the others alone.
 * @param locked the file to decrypt; undefined: a new identity may be created
 */
export async function loadUserIdentity(
  context: HostContext | CastleContext,
  locked?: string,
): Promise<Secret> {
  const identity = await loadFileIdentity(context, locked);
  if (splitKeys(identity).length === 1 || !("folder" in context)) return identity;
  const content = await openStoreFile(context)?.inspect().catch(ignoreFailure);
  return content === undefined ? identity : preferCurrentKey(identity, content.version);
}

/** The environments of the commands that have generated the user's identity. */
const generating = new WeakSet<HostContext["env"]>();

export function isIdentityNew({ env }: HostContext): boolean {
  return generating.has(env);
}

async function loadFileIdentity(context: HostContext | CastleContext, locked?: string): Promise<Secret> {
  const [file, given] = [resolvePaths(context).identity, context.env["CASTLE_AGE_IDENTITY"]];
  const isNew = given === undefined && !existsSync(file);
  if (isNew) generating.add(context.env);
  const identity = await ageIdentity(file, given, locked);
  if (isNew) warnOfNewIdentity(context, file);
  const keys = splitKeys(identity);
  for (const path of keys.length > 1 && "folder" in context ? listStoreFiles(context) : []) {
    const key = await findFileKey(path, identity);
    if (key !== undefined) return joinKeys([key, ...keys]);
  }
  return identity;
}

function warnOfNewIdentity(context: HostContext | CastleContext, file: string): void {
  const isForCopy = "castle" in context && context.castle.secrets?.kind === "infisical";
  context.report({
    type: "warning",
    message: isForCopy
      ? `Created the age identity ${file} for this computer's copy of the secrets. It opens no earlier backup`
      : `Created the age identity ${file}. Nothing else decrypts the secrets and backups that castle writes with it`,
    hint: `${isForCopy ? "if this cluster is new, " : ""}keep a copy away from this computer and the backups; never replace an identity that you saved earlier`,
  });
}

/** The files in which a cluster's secrets may be encrypted with the age identity. */
export function listStoreFiles({
  castle: { name },
  folder,
}: CastleContext): readonly [string, string, string] {
  const { secretsCopy, secretsWaiting } = homeOf(folder, name);
  return [join(folder, storeFileName(name)), secretsCopy, secretsWaiting];
}

function warnOffline(report: Report, { message, hint }: CastleError, waiting: string): void {
  report({
    type: "warning",
    message: `${message}. Changes that cannot be written are queued, encrypted, in ${waiting}`,
    hint: hint ?? "castle secrets sync",
  });
}

function readInfisicalLogin({ env }: HostContext): InfisicalCredentials {
  const [clientId = "", clientSecret = ""] = [env[CLIENT_ID]?.trim(), env[CLIENT_SECRET]?.trim()];
  if (clientId !== "" && clientSecret !== "") return { clientId, clientSecret: new Secret(clientSecret) };
  throw new CastleError("secrets/credentials", {
    message: `${clientId === "" ? CLIENT_ID : CLIENT_SECRET} is not set, but castle.yaml stores the cluster's secrets in Infisical`,
    hint: `in Infisical, create a machine identity with universal auth, then: export ${CLIENT_ID}=… ${CLIENT_SECRET}=…`,
  });
}
