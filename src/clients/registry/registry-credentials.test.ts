import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { findCredentials } from "./registry-credentials.ts";

let folder: string;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), "castle-login-"));
});
afterEach(() => rm(folder, { recursive: true, force: true }));

const auth = Buffer.from("me:hush:hush").toString("base64");
const FILE = `{\n  "auths": {\n    "ghcr.io": { "auth": "${auth}" }\n  }\n}\n`;

async function read(content: string | Uint8Array): Promise<string | undefined> {
  const path = join(folder, "config.json");
  await writeFile(path, content);
  const found = await findCredentials({
    registry: "ghcr.io",
    repository: "me/blog",
    environment: { REGISTRY_AUTH_FILE: path },
  });
  const { credentials } = found;
  if (credentials === undefined) return undefined;
  return "identityToken" in credentials ? "a token" : credentials.password.reveal();
}

describe("a registry login file", () => {
  it.each([
    ["as Docker writes it", FILE, "hush:hush"],
    ["with the mark of an editor on Windows", `\uFEFF${FILE}`, "hush:hush"],
    ["as PowerShell's > writes it", Buffer.from(`\uFEFF${FILE}`, "utf16le"), "hush:hush"],
    ["with line ends of Windows", FILE.replaceAll("\n", "\r\n"), "hush:hush"],
    ["empty, as `touch` leaves it", "", undefined],
  ])("%s is read", async (_what, content, password) => {
    expect(await read(content)).toBe(password);
  });

  it.each([
    ["a comma too many", FILE.replace("}\n  }", "},\n  }"), /at line 4/],
    ["a comment", `// mine\n${FILE}`, /a comment or/],
    [
      "a list where names should be",
      FILE.replace(/"auths": .*}\n {2}}/s, '"auths": ["ghcr.io"]'),
      /check auths/,
    ],
  ])("%s is reported with its position, and no secret is quoted", async (_what, content, message) => {
    const failed = read(content);
    await expect(failed).rejects.toMatchObject({ code: "image/credentials" });
    await expect(failed).rejects.toThrow(message);
    await expect(failed).rejects.not.toThrow(auth.slice(0, 8));
  });
});
