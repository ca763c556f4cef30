import { ReadableStream } from "node:stream/web";
import { Secret } from "../../support/secret.ts";
import { splitKeys } from "./former-keys.ts";

/*
 * An identity is one or more age keys, one on each line. All of them decrypt, and the first one encrypts.
 */

/** The public half of an identity: it encrypts, but cannot decrypt. */
export async function deriveRecipient(identity: Secret): Promise<string> {
  return (await import("age-encryption")).identityToRecipient(splitKeys(identity)[0]?.reveal() ?? "");
}

export async function generateKey(): Promise<Secret> {
  return new Secret(await (await import("age-encryption")).generateIdentity());
}

/** Marks the key that age generates for a single file. As the last key of an identity, it opens that file. */
const FILE_KEY = "FILE-KEY-";

/**
 * @param recipient one or more, separated by spaces
 * @param onFileKey lets a writer that is not a recipient read the file back
 */
export async function encryptAge(
  content: string | Uint8Array,
  recipient: string,
  onFileKey?: (key: Secret) => void,
): Promise<Uint8Array> {
  return (await createEncrypter(recipient, onFileKey)).encrypt(content);
}

/** Like `encryptAge`, without holding the content. */
export async function* encryptAgeStream(
  content: AsyncIterable<Uint8Array>,
  recipient: string,
  onFileKey?: (key: Secret) => void,
): AsyncGenerator<Uint8Array> {
  yield* await (await createEncrypter(recipient, onFileKey)).encrypt(ReadableStream.from(content));
}

async function createEncrypter(recipient: string, onFileKey?: (key: Secret) => void) {
  const encrypter = new (await import("age-encryption")).Encrypter();
  for (const one of recipient.split(" ")) encrypter.addRecipient(one);
  encrypter.addRecipient({
    wrapFileKey: (key) => {
      onFileKey?.(new Secret(`${FILE_KEY}${Buffer.from(key).toString("hex")}`));
      return [];
    },
  });
  return encrypter;
}

/** @throws Error if no key fits, or the content is damaged */
export async function decryptAge(encrypted: Uint8Array, identity: Secret): Promise<Buffer> {
  const { buffer, byteOffset, byteLength } = await (await createDecrypter(identity)).decrypt(encrypted);
  return Buffer.from(buffer, byteOffset, byteLength);
}

/** Like `decryptAge`. The content is known to be complete only when the stream has ended. */
export async function* decryptAgeStream(
  encrypted: Iterable<Uint8Array>,
  identity: Secret,
): AsyncGenerator<Uint8Array> {
  yield* await (await createDecrypter(identity)).decrypt(ReadableStream.from(encrypted));
}

async function createDecrypter(identity: Secret) {
  const decrypter = new (await import("age-encryption")).Decrypter();
  for (const key of splitKeys(identity).map((one) => one.reveal())) {
    const unwrapFileKey = () => Buffer.from(key.slice(FILE_KEY.length), "hex");
    decrypter.addIdentity(key.startsWith(FILE_KEY) ? { unwrapFileKey } : key);
  }
  return decrypter;
}

/** The keys of the identity that have one of these recipients. */
export async function findKeysFor(
  identity: Secret,
  recipients: readonly string[],
): Promise<readonly Secret[]> {
  const keys = splitKeys(identity);
  const own = await Promise.all(keys.map(deriveRecipient));
  return keys.filter((_, index) => recipients.includes(own[index] ?? ""));
}
