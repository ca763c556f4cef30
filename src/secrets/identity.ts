import { readFile } from "node:fs/promises";
import { CastleError } from "../errors/castle-error.ts";
import { Secret } from "../support/secret.ts";
import { writeFileAtomic } from "../support/write-file.ts";

/**
 * Returns the age identity for the encrypted file, from CASTLE_AGE_IDENTITY (the identity or a path) or from the
 * identity file. That file is created with mode 0600 only if nothing is encrypted yet.
 * @param locked the encrypted file that the identity is to open; undefined: a new one may be made
 * @throws CastleError secrets/identity
 */
export async function ageIdentity(file: string, given: string | undefined, locked?: string): Promise<Secret> {
  if (given?.startsWith("AGE-SECRET-KEY-")) return assertIdentity(given.trim(), "CASTLE_AGE_IDENTITY");
  const path = given ?? file;
  const text = await readFile(path, "utf8").catch((cause: NodeJS.ErrnoException) => {
    if (cause.code === "ENOENT") return undefined;
    throw new CastleError("secrets/identity", {
      message: `The age identity ${path} cannot be read: ${cause.message}`,
      hint: "run castle as the user who created the cluster, or set CASTLE_AGE_IDENTITY to another identity",
      cause,
    });
  });
  if (text !== undefined) return parseIdentity(text, path);
  if (given !== undefined) {
    throw new CastleError("secrets/identity", {
      message: `CASTLE_AGE_IDENTITY points to ${path}, which does not exist`,
      hint: "unset CASTLE_AGE_IDENTITY to use the identity of this user, or copy the file there",
    });
  }
  if (locked !== undefined) {
    throw new CastleError("secrets/identity", {
      message: `${locked} is encrypted, but its age identity is missing: there is no ${path}`,
      hint: "copy that file from the machine that created the cluster, or set CASTLE_AGE_IDENTITY to its path",
    });
  }
  const { generateIdentity } = await import("age-encryption");
  const identity = await generateIdentity();
  await writeFileAtomic(
    path,
    `# castle: keep this file safe; it decrypts your clusters' secrets\n${identity}\n`,
  );
  return new Secret(identity);
}

function parseIdentity(text: string, path: string): Promise<Secret> {
  const line = text.split("\n").find((candidate) => candidate.startsWith("AGE-SECRET-KEY-"));
  if (line === undefined) {
    throw new CastleError("secrets/identity", {
      message: `${path} has no line that starts with AGE-SECRET-KEY-`,
      hint: "restore the identity from your backup, or set CASTLE_AGE_IDENTITY to another one",
    });
  }
  return assertIdentity(line.trim(), path);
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
