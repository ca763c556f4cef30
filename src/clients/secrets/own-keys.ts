import { createReadStream } from "node:fs";
import { resolve } from "node:path";
import { buffer } from "node:stream/consumers";
import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { decodeText } from "../../support/decode-text.ts";
import { Secret } from "../../support/secret.ts";
import { deriveRecipient } from "./age.ts";
import { includesKey, joinKeys } from "./former-keys.ts";
import type { SopsContext } from "./sops-file.ts";
import { SOPS_KEY } from "./sops.ts";
import type { SecretStore } from "./store.ts";

/** The user's own age keys for SOPS, one on each line. */
export const OWN_KEYS = "sops-own-keys";

const OWN_KEY_VARIABLE = "CASTLE_SOPS_AGE_KEY";

const MAX_BYTES = 64 * 1024;
const PRIVATE_KEY = /AGE-SECRET-KEY-[\w-]*/g;

const MISTAKES = [
  [/AGE-PLUGIN-/, "holds a key for an age plugin, which Flux cannot run"],
  [/^age-encryption\.org|BEGIN AGE ENCRYPTED/, "is encrypted; decrypt it with age --decrypt first"],
  [/BEGIN [A-Z ]*PRIVATE KEY/, "holds an SSH or PGP key, not an age key"],
  [/\bage1[a-z0-9]{50}/, "holds only a public key (age1…), which cannot decrypt"],
] as const;

/**
 * Reads the keys in CASTLE_SOPS_AGE_KEY, which is the text of a key file or its path. Errors never quote the value: what
 * looks like a path may be a damaged key.
 * @throws CastleError command/usage
 */
export async function readGivenKeys({ env, cwd }: Omit<SopsContext, "signal">): Promise<readonly Secret[]> {
  const given = env[OWN_KEY_VARIABLE]?.trim() ?? "";
  if (given === "") return [];
  const isText = given.search(PRIVATE_KEY) >= 0 || MISTAKES.some(([pattern]) => pattern.test(given));
  const bytes = isText ? Buffer.from(given) : await readKeyFile(resolve(cwd, given));
  const subject = isText ? OWN_KEY_VARIABLE : `The file in ${OWN_KEY_VARIABLE}`;
  if (bytes.length > MAX_BYTES) throw keyError(`${subject} is larger than ${MAX_BYTES / 1024} KiB`);
  const text = decodeText(bytes);
  const keys = findKeys(text);
  if (keys.length === 0) {
    const mistake = MISTAKES.find(([pattern]) => pattern.test(text))?.[1] ?? "holds no age key";
    throw keyError(`${subject} ${mistake}`);
  }
  const damaged = (await Promise.all(keys.map(toRecipient))).indexOf(undefined);
  if (damaged < 0) return keys;
  throw keyError(`${subject} holds a mistyped or incomplete key (key ${damaged + 1} of ${keys.length})`);
}

function readKeyFile(path: string): Promise<Buffer> {
  return buffer(createReadStream(path, { end: MAX_BYTES })).catch(({ code }: NodeJS.ErrnoException) => {
    throw keyError(`${OWN_KEY_VARIABLE} is neither an age key nor a readable file (${code})`);
  });
}

function keyError(message: string): CastleError {
  const hint = `set ${OWN_KEY_VARIABLE} to the private key (AGE-SECRET-KEY-1…) or to the path of its file, often ~/.config/sops/age/keys.txt`;
  return new CastleError("command/usage", { message, hint });
}

/** The private keys in a key file, without those in comments. */
export function findKeys(text: string): readonly Secret[] {
  return (text.replaceAll(/#.*/g, "").match(PRIVATE_KEY) ?? []).map((key) => new Secret(key));
}

/** Undefined: the key is damaged. */
async function toRecipient(key: Secret): Promise<string | undefined> {
  return deriveRecipient(key).catch(() => undefined);
}

/**
 * Adds the valid keys that the store lacks. Earlier keys stay, because files in Git may still need them.
 * @returns the public keys of the new ones
 */
export async function addOwnKeys(store: SecretStore, keys: readonly Secret[]): Promise<readonly string[]> {
  const [saved, generated] = await Promise.all([readOwnKeys(store), store.get(SOPS_KEY)]);
  const all = new Set(saved.map((key) => key.reveal()));
  const added: string[] = [];
  for (const key of keys) {
    if (all.has(key.reveal()) || key.reveal() === generated?.reveal()) continue;
    const recipient = await toRecipient(key);
    if (recipient === undefined) continue;
    all.add(key.reveal());
    added.push(recipient);
  }
  if (added.length > 0) await store.put({ [OWN_KEYS]: new Secret([...all].join("\n")) });
  return added;
}

/** The public keys of the user's own keys. */
export async function listOwnRecipients(store: SecretStore): Promise<readonly string[]> {
  const recipients = await Promise.all((await readOwnKeys(store)).map(toRecipient));
  return recipients.filter((recipient) => recipient !== undefined);
}

/** The cluster's SOPS key, the user's own, and replaced keys, for files that Flux does not read. */
export async function readSopsKeys(store: Pick<SecretStore, "get">): Promise<readonly Secret[]> {
  const saved = [await store.get(SOPS_KEY), await store.get(OWN_KEYS)];
  // A store that is offline fails for an entry that it never had.
  for (const name of ["former-sops-keys", "former-age-identities"] as const)
    saved.push(await store.get(name).catch(ignoreFailure));
  return saved.flatMap((keys) => findKeys(keys?.reveal() ?? ""));
}

export async function readOwnKeys(store: Pick<SecretStore, "get">): Promise<readonly Secret[]> {
  return findKeys((await store.get(OWN_KEYS))?.reveal() ?? "");
}

/** Stores cannot delete, and some reject an empty value. */
export async function removeOwnKeys(store: SecretStore, keys: readonly Secret[]): Promise<void> {
  const rest = (await readOwnKeys(store)).filter((key) => !includesKey(keys, key));
  await store.put({ [OWN_KEYS]: rest.length === 0 ? new Secret("# none") : joinKeys(rest) });
}
