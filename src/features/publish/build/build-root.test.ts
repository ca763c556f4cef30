import { statfs } from "node:fs/promises";
import { tmpdir } from "node:os";
import { expect, it } from "vitest";
import { chooseBuildRoot } from "./build-root.ts";

const MIB = 1024 * 1024;
const HUGO = { build: { kind: "hugo" } } as const;
const COMMAND = { build: { kind: "command", command: ["make"], output: "public" } } as const;
const plenty = { environment: {}, available: 64 * 1024 * MIB };
const small = { bytes: 3 * MIB };
const chooseWith = (mebibytes: number) =>
  chooseBuildRoot(small, HUGO, {
    ...plenty,
    measure: async (path) => ({ type: (await statfs(path)).type, bavail: mebibytes, bsize: MIB }),
  });

it("the build root is on disk for a large site, a custom command, low memory, or with TMPDIR set", async () => {
  expect(await chooseBuildRoot({ bytes: 80 * MIB }, HUGO, plenty)).toBe(tmpdir());
  expect(await chooseBuildRoot(small, COMMAND, plenty)).toBe(tmpdir());
  expect(await chooseBuildRoot(small, HUGO, { ...plenty, available: 300 * MIB })).toBe(tmpdir());
  expect(await chooseBuildRoot(small, HUGO, { ...plenty, environment: { TMPDIR: tmpdir() } })).toBe(tmpdir());
});

it("the build root is on disk if there is no in-memory file system", async () => {
  expect(await chooseBuildRoot(small, HUGO, { ...plenty, memory: "/nowhere" })).toBe(tmpdir());
  expect(await chooseBuildRoot(small, HUGO, { ...plenty, memory: import.meta.dirname })).toBe(tmpdir());
});

it.runIf(process.platform === "linux")(
  "the build root is in memory for a small Hugo site, if there is room",
  async () => {
    expect(await chooseWith(1024)).toBe("/dev/shm");
    expect(await chooseWith(64)).toBe(tmpdir());
  },
);
