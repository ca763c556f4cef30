import { mkdtemp, readFile, rm, stat, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { afterAll, expect, test } from "vitest";
import { castle, fakeTerminal } from "../../../test/fixtures/cli-context.ts";
import { RACK_SPEC } from "../../../test/fixtures/rack-spec.ts";

const cwd = await mkdtemp(join(tmpdir(), "castle-secrets-"));
await writeFile(join(cwd, "castle.yaml"), `${RACK_SPEC}talos: { patches: ["\${secret:patch}"] }\n`);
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
])("secrets set refuses %s with %j", async (name, input, message) => {
  const output = await set(name, input);
  expect(output).toContain(message);
  expect(output).not.toContain("hunter2");
});

test("a stored patch that is not valid can be replaced", async () => {
  await set("patch", "machine: [");
  expect(await set("patch", "debug: true")).toContain("Stored patch");
});
