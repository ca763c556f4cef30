import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { generateHybridIdentity, generateIdentity, identityToRecipient } from "age-encryption";
import { afterAll, expect, it } from "vitest";
import { memoryStore } from "../../../test/fixtures/memory-store.ts";
import { Secret } from "../../support/secret.ts";
import { addOwnKeys, findKeys, listOwnRecipients, readGivenKeys } from "./own-keys.ts";

const [one, two, hybrid] = await Promise.all([
  generateIdentity(),
  generateIdentity(),
  generateHybridIdentity(),
]);
const recipient = await identityToRecipient(one);
const file = `# created: 2026-01-01T00:00:00Z\n# public key: ${recipient}\n${one}\n`;
const cwd = await mkdtemp(join(tmpdir(), "castle-keys-"));
afterAll(() => rm(cwd, { recursive: true }));

/** @param given a Buffer is given as a file */
async function read(given: string | Buffer) {
  if (typeof given !== "string") await writeFile(join(cwd, "keys.txt"), given);
  const env = { CASTLE_SOPS_AGE_KEY: typeof given === "string" ? given : "keys.txt" };
  return (await readGivenKeys({ env, cwd })).map((key) => key.reveal());
}

it.each([
  ["a key", ` ${one}\n`, [one]],
  ["the text of a key file", file, [one]],
  ["a key file", Buffer.from(file), [one]],
  ["a file from PowerShell", Buffer.from(`\uFEFF${file.replaceAll("\n", "\r\n")}`, "utf16le"), [one]],
  ["several keys, but not one in a comment", Buffer.from(`${file}\n# ${two}\n"${hybrid}"`), [one, hybrid]],
])("reads %s", async (_, given, keys) => {
  expect(await read(given)).toEqual(keys);
});

it.each([
  ["only a public key", recipient],
  ["only a public key", Buffer.from(`# public key: ${recipient}\n`)],
  ["key 2 of 2", `${two}\n${one.slice(0, -1)}`],
  ["neither an age key nor a readable file", one.slice(4)],
  ["plugin", Buffer.from(`# Recipient: ${recipient}\nAGE-PLUGIN-YUBIKEY-1ABC\n`)],
  ["is encrypted", Buffer.from("age-encryption.org/v1\n-> scrypt")],
  ["holds no age key", Buffer.alloc(0)],
  ["larger than", Buffer.alloc(100_000)],
])("refuses without quoting the value: %s", async (reason, given) => {
  const message = await read(given).catch(String);
  expect(message).toContain(reason);
  expect(message).not.toContain(one.slice(20, 40));
});

it("ignores the variables of sops itself", async () => {
  expect(await readGivenKeys({ env: { SOPS_AGE_KEY: one }, cwd })).toEqual([]);
});

it("adds to the earlier keys, without duplicates, damaged keys or castle's own", async () => {
  const store = memoryStore(new Map([["sops-age-key", new Secret(hybrid)]]));
  const second = await identityToRecipient(two);
  await addOwnKeys(store, findKeys(one));
  expect(await addOwnKeys(store, findKeys(`${two} ${two} ${hybrid} ${one.slice(0, -1)}`))).toEqual([second]);
  expect(await listOwnRecipients(store)).toEqual([recipient, second]);
});
