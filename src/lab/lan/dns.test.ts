import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { addHosts, writeHosts, zoneFile } from "./dns.ts";

test("adding hosts keeps the existing names and wildcards", async () => {
  const folder = await mkdtemp(join(tmpdir(), "castle-dns-"));
  onTestFinished(() => rm(folder, { recursive: true }));
  const file = join(folder, "hosts");
  await writeHosts(file, { "*.keep.lan": ["10.0.0.9"], "keep.lan": ["10.0.0.9"], "git.lan": ["10.0.0.2"] });
  await addHosts(file, { "git.lan": ["10.0.0.1"] });
  expect(await readFile(file, "utf8")).toBe("10.0.0.9 keep.lan\n10.0.0.1 git.lan\n");
  expect(await readFile(zoneFile(file), "utf8")).toMatch(/^\*\.keep.* IN A 10\.0\.0\.9$/m);
});
