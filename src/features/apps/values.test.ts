import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { parse } from "yaml";
import { parseChartReference } from "./chart-reference.ts";
import { renderChartApp } from "./manifests.ts";
import { maskSecrets, readValues } from "./values.ts";

async function renderRelease(content: string | Buffer, allowPlainSecrets = false): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), "castle-values-"));
  onTestFinished(() => rm(folder, { recursive: true }));
  await writeFile(join(folder, "values.yaml"), content);
  const values = await readValues(join(folder, "values.yaml"), allowPlainSecrets);
  return (
    renderChartApp("shop", { chart: parseChartReference("./c"), values, insecure: false })["release.yaml"] ??
    ""
  );
}

it.each(["utf8", "utf16le"] as const)(
  "keeps the comments and values of a Windows file in %s",
  async (encoding) => {
    const text = "\uFEFF# Größe\r\n---\r\nmode: 0644 # octal\r\ntext: |\r\n  ---\r\n\r\n  b\r\n...\r\n";
    const release = await renderRelease(Buffer.from(text, encoding));
    expect(release).toContain("    # Größe\n    mode: 0644 # octal\n");
    expect(parse(release).spec.values.text).toBe("---\n\nb\n");
  },
);

it.each(["", "# nothing\n", "---\n", "null\n", '{\n\t"a": 1\n}', "a: &x 1\nb: *x", "a: 1\n---\n"])(
  "embeds the values file %j in the HelmRelease",
  async (text) => {
    expect(parse(await renderRelease(text)).spec.values).toEqual(parse(text.replace("---", "")) ?? {});
  },
);

it.each([
  ["line 2", "a: 1\na: 2"],
  ["multiple docs", "a: 1\n---\nb: 2"],
  ["not a mapping", "- a"],
  ["not UTF-8 or UTF-16 text", Buffer.from("a: Größe", "latin1")],
  ["larger than", "#".repeat(2 ** 20 + 1)],
  ["encrypted", "sops: { mac: x }"],
])("refuses a file: %s", async (message, content) => {
  await expect(renderRelease(content)).rejects.toThrow(message);
});

it.each([
  "auth: { adminPassword: hunter2 }",
  "env: [{ name: API_KEY, value: hunter2 }]",
  "url: postgres://shop:hunter2@db/shop",
  "a: &p hunter2\npassword: *p",
])("notices the secret in %j and never prints it", async (text) => {
  await expect(renderRelease(text)).rejects.toThrow(/^(?!.*hunter2).*readable in Git/);
  const release = await renderRelease(text, true);
  expect(release).toContain("hunter2");
  expect(maskSecrets(release)).not.toContain("hunter2");
});

it("accepts references to secrets", async () => {
  const release = await renderRelease(
    'existingSecret: db\npassword: ""\npasswordKey: pw\nusePassword: true\ntoken: ${TOKEN}',
  );
  expect(maskSecrets(release)).toBe(release);
});

it.each(["SECRET_KEY_BASE: abc", "signingKey: abc", "secrets: { db: abc }", "args: [--token=abc]"])(
  "refuses the secret in %s",
  async (text) => {
    await expect(renderRelease(text)).rejects.toMatchObject({ code: "app/plain-secret" });
  },
);

it.each(["secrets: { name: db, create: true }", "secrets: [{ key: db }]", 'a: "x\u2028y"'])(
  "keeps %j as it is",
  async (text) => {
    expect(parse(await renderRelease(text)).spec.values).toEqual(parse(text));
  },
);
