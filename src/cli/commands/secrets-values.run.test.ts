import { mkdtemp, readFile, rm, stat, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { afterAll, expect, test } from "vitest";
import { castle, fakeTerminal } from "../../../test/fixtures/cli-context.ts";
import { PROXMOX_SPEC } from "../../../test/fixtures/proxmox-spec.ts";

const cwd = await mkdtemp(join(tmpdir(), "castle-secrets-"));
await writeFile(join(cwd, "castle.yaml"), `${PROXMOX_SPEC}talos: { patches: ["\${secret:patch}"] }\n`);
afterAll(() => rm(cwd, { recursive: true }));

async function set(name: string, input: string | Buffer): Promise<string> {
  const { context, stdout, stderr } = fakeTerminal({ cwd });
  await castle(
    { cwd, process: { ...context.process, stdin: Readable.from([input]) } },
    "secrets",
    "set",
    name,
  );
  return stdout() + stderr();
}

test.each([
  ["line", "hunter2\n", "hunter2"],
  ["lines", "hunter2\nb\n", "hunter2\nb\n"],
  ["bom", "\uFEFFhunter2\r\n", "hunter2"],
  ["utf-16le", Buffer.from("\uFEFFhunter2é\r\n", "utf16le"), "hunter2é"],
  ["utf-16be", Buffer.from("\uFEFFhunter2\r\n", "utf16le").swap16(), "hunter2"],
  ["old-line-end", "hunter2\r", "hunter2"],
  ["zero-byte", "h\0unter2", "h\0unter2"],
  ["binary", "\x01hunter2\n", "\x01hunter2\n"],
  ["carriage-return", "hunter2\rb", "hunter2\rb"],
])("a stored value is read back into a private file: %s", async (name, input, expected) => {
  const output = await set(name, input);
  const { stdout } = await castle({ cwd }, "secrets", "get", name, name);
  expect(output + stdout).not.toContain("hunter2");
  expect(await readFile(join(cwd, name), "utf8")).toBe(expected);
  expect((await stat(join(cwd, name))).mode & 0o777).toBe(0o600);
  expect((await castle({ cwd }, "secrets", "get", name, "castle.yaml")).stderr).toContain("already exists");
});

test.each([
  ["KEY=hunter2", "a", "consists of letters"],
  ["KEY", "\n", "is empty"],
  ["KEY", Buffer.of(0xff), "not UTF-8"],
  ["KEY", Buffer.of(0x9c, 0, 0xe1, 0x57), "not UTF-8"],
  ["KEY", "\uFEFF\r\n", "is empty"],
  ["KEY", Buffer.of(0xff, 0xfe, 0x61), "not UTF-8"],
  ["KEY", Buffer.of(0xff, 0xfe, 0, 0, 0x61, 0, 0, 0), "not UTF-8"],
])("secrets set refuses %s with %j", async (name, input, message) => {
  const output = await set(name, input);
  expect(output).toContain(message);
  expect(output).not.toContain("hunter2");
});

test.each([
  ["hunter2 \n", "begins or ends with white space"],
  ["hunter2\n\n", "begins or ends with white space"],
  ["\uFEFF\uFEFFhunter2", "byte order mark"],
  ["hun\u200Bter2", "U+200B"],
  ["-----BEGIN KEY-----\r\nhunter2\r\n", "carriage return"],
])("secrets set warns of the hidden characters in %j", async (input, message) => {
  const output = await set("HIDDEN", input);
  expect(output).toContain(message);
  expect(output).not.toContain("ter2");
});

test.each(["two words\r\n", "  a: b\n  c: d\n\n"])("secrets set does not warn of %j", async (input) => {
  expect(await set("PLAIN", input)).not.toContain("the value");
});

test("validate names a byte order mark in a variable", async () => {
  const folder = await mkdtemp(join(cwd, "variable-"));
  await writeFile(
    join(folder, "castle.yaml"),
    `${PROXMOX_SPEC}talos: { patches: [{ machine: { env: { A: "\${KEY}" } } }] }\n`,
  );
  const env = { ...fakeTerminal({ cwd: folder }).context.env, KEY: "\uFEFFhunter2" };
  const { stdout } = await castle({ cwd: folder, env }, "validate");
  expect(stdout).toContain("! the value KEY has a byte order mark");
  expect(stdout).not.toContain("hunter2");
});

test("a stored patch that is not valid can be replaced", async () => {
  await set("patch", "machine: [");
  expect(await set("patch", "debug: true")).toContain("Stored patch");
});

test("each replaced value is kept under the name in the output", async () => {
  expect((await set("PASS", "first")) + (await set("PASS", "first"))).not.toContain("former");
  const outputs = { first: await set("PASS", "second"), second: await set("PASS", "third") };
  for (const [value, output] of Object.entries(outputs)) {
    await castle({ cwd }, "secrets", "get", /secrets get (\S+)/.exec(output)?.[1] ?? "", value);
    expect(await readFile(join(cwd, value), "utf8")).toBe(value);
  }
});
