import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { inspect } from "node:util";
import { generateIdentity } from "age-encryption";
import { expect, it, onTestFinished } from "vitest";
import { ageIdentity } from "./identity.ts";

const key = await generateIdentity();
const old = await generateIdentity();

it.each([
  ["the file's text", `# castle: keep this file safe\n${key}\n`],
  ["a key in a comment, and Windows line ends", `# was ${old}\r\n${key}\r\n`],
  ["the text on one line", `# castle: keep this file safe ${key}`],
  ["quotes", ` "${key}"`],
])("CASTLE_AGE_IDENTITY may have %s", async (_, given) => {
  expect((await ageIdentity("/missing", given)).reveal()).toBe(key);
});

it.each([
  ["truncated", key.slice(0, -3)],
  ["in lower case", key.toLowerCase()],
  ["without its prefix", key.slice(15)],
  ["too long for a path", key.slice(15).repeat(10)],
])("the error does not quote a key that is %s", async (_, given) => {
  const error: unknown = await ageIdentity("/missing", given).catch((thrown: unknown) => thrown);
  expect(error).toMatchObject({ code: "secrets/identity" });
  expect(inspect(error).toUpperCase()).not.toContain(key.slice(20, 40));
});

it("CASTLE_AGE_IDENTITY may be a path that contains age-secret-key-", async () => {
  const folder = await mkdtemp(join(tmpdir(), "age-secret-key-"));
  onTestFinished(() => rm(folder, { recursive: true }));
  await writeFile(join(folder, "identity"), `${key}\n`);
  expect((await ageIdentity("/missing", join(folder, "identity"))).reveal()).toBe(key);
});
