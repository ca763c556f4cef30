import { CastleError } from "../../support/errors/castle-error.ts";
import { Secret } from "../../support/secret.ts";
import { writeFileAtomic } from "../../support/write-file.ts";
import { decodeText } from "../../support/decode-text.ts";
import { generateKey } from "./age.ts";
import { joinKeys } from "./former-keys.ts";
import { findKeys } from "./own-keys.ts";
import { exists } from "../../support/exists.ts";
import { access, constants, readFile, realpath, stat } from "node:fs/promises";
import { dirname } from "node:path";

/**
 * Returns the age identity for the encrypted file, from CASTLE_AGE_IDENTITY (the identity, the text of its file, or a path) or from the
 * identity file. That file is created with mode 0600 only if nothing is encrypted yet.
 * @param locked the encrypted file that the identity is to open; undefined: a new one may be made
 * @throws CastleError secrets/identity
 */
export async function ageIdentity(file: string, given: string | undefined, locked?: string): Promise<Secret> {
  if (given !== undefined && (await isKeyText(given))) return parseIdentity(given, "CASTLE_AGE_IDENTITY");
  const path = given ?? file;
  // Errors never quote the variable: what looks like a path may be a damaged key.
  const subject = given === undefined ? path : "The file in CASTLE_AGE_IDENTITY";
  const bytes = await readFile(path).catch(({ code }: NodeJS.ErrnoException) => {
    if (code === "ENOENT") return undefined;
    throw new CastleError("secrets/identity", {
      message: `${subject} cannot be read (${code})`,
      hint: "run castle as the user who created the cluster, or set CASTLE_AGE_IDENTITY to another identity",
    });
  });
  if (bytes !== undefined) return parseIdentity(decodeText(bytes), subject);
  if (given !== undefined) {
    throw new CastleError("secrets/identity", {
      message: "CASTLE_AGE_IDENTITY is neither an age identity nor the path of a file that exists",
      hint: "unset CASTLE_AGE_IDENTITY to use the identity of this user, or correct the path",
    });
  }
  if (locked !== undefined) {
    throw new CastleError("secrets/identity", {
      message: `${locked} is encrypted, but its age identity is missing: there is no ${path}`,
      hint: "copy that file from the machine that created the cluster, or set CASTLE_AGE_IDENTITY to its path",
    });
  }
  const identity = await generateKey();
  await writeFileAtomic(
    path,
    `# castle: keep this file safe; it decrypts your clusters' secrets\n${identity.reveal()}\n`,
  );
  return identity;
}

async function isKeyText(given: string): Promise<boolean> {
  return /AGE-SECRET-KEY-/i.test(given) && !(await exists(given));
}

/**
 * The real path of the file that a new key is added to.
 * @throws CastleError secrets/identity if the identity does not come from a file that castle can replace
 */
export async function findIdentityFile(file: string, given: string | undefined): Promise<string> {
  try {
    const path = await realpath(given ?? file);
    await access(dirname(path), constants.W_OK);
    if ((await stat(path)).isFile()) return path;
  } catch {
    // The cause is omitted because it may quote the key.
  }
  throw new CastleError("secrets/identity", {
    message: `The new age identity cannot be saved: ${given === undefined ? file : "CASTLE_AGE_IDENTITY"} is not a file that castle can replace`,
    hint: "save the identity in a file, set CASTLE_AGE_IDENTITY to its path, and run the command again; then copy that file to where you keep the identity",
  });
}

/** Adds a new key at the top of the file. The others stay, because other clusters may use them. */
export async function addIdentityKey(path: string, comment: string): Promise<Secret> {
  const key = await generateKey();
  await writeFileAtomic(path, `# ${comment}\n${key.reveal()}\n${decodeText(await readFile(path))}`);
  return key;
}

async function parseIdentity(text: string, path: string): Promise<Secret> {
  // An unquoted variable has lost its line ends, so that the key follows the comment.
  const line = findKeys(text)[0]?.reveal() ?? /^.* (AGE-SECRET-KEY-\w*)\s*$/.exec(text)?.[1];
  if (line === undefined) {
    throw new CastleError("secrets/identity", {
      message: `${path} has no line that starts with AGE-SECRET-KEY-`,
      hint: "restore the identity from your backup, or set CASTLE_AGE_IDENTITY to another one",
    });
  }
  const others = findKeys(text)
    .slice(1)
    .map((key) => assertIdentity(key.reveal(), path).catch(() => []));
  return joinKeys([await assertIdentity(line, path), ...(await Promise.all(others)).flat()]);
}

async function assertIdentity(identity: string, where: string): Promise<Secret> {
  const { identityToRecipient } = await import("age-encryption");
  try {
    await identityToRecipient(identity);
  } catch {
    // The cause is omitted because the parser's message may quote the key.
    throw new CastleError("secrets/identity", {
      message: `${where} has a mistyped or truncated AGE-SECRET-KEY- line`,
      hint: "restore the identity from your backup, or set CASTLE_AGE_IDENTITY to another one",
    });
  }
  return new Secret(identity);
}
