import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, expect, it } from "vitest";
import { prepareStandIns } from "./stand-ins.ts";

let folder = "";
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), "castle-stand-ins-"));
  await write("home/go.mod", "module home\n\nrequire (\n\texample.org/tool v1.2.3 // indirect\n)\n");
  await write("home/go.sum", "");
  await write("sources/main.go", "package main");
  await write("sources/clouds/client.go", "package clouds // upstream's");
  await write("sources/clouds/client_amd64.s", "");
  await write("sources/clouds/logo.svg", "");
});
afterEach(() => rm(folder, { recursive: true }));

async function write(path: string, text: string): Promise<void> {
  await mkdir(dirname(join(folder, path)), { recursive: true });
  await writeFile(join(folder, path), text);
}

const prepare = () =>
  prepareStandIns({
    pins: join(folder, "home", "go.mod"),
    work: join(folder, "work"),
    findSources: () => Promise.resolve(join(folder, "sources")),
  });

it("leaves a module without stand-ins alone", async () => {
  expect(await prepare()).toBeUndefined();
});

it("replaces the source of one package without changing the module cache", async () => {
  await write("home/instead/example.org/tool/clouds/none.go", "package clouds // castle's");
  const modfile = (await prepare()) ?? "";
  const [, copy = ""] = /^replace example\.org\/tool => (.+)$/m.exec(await readFile(modfile, "utf8")) ?? [];
  expect(await readdir(join(copy, "clouds"))).toEqual(["logo.svg", "none.go"]);
  expect(await readFile(join(copy, "main.go"), "utf8")).toBe("package main");
  expect(await readdir(join(folder, "sources", "clouds"))).toHaveLength(3);
});

it("rejects a stand-in for a package that the pinned version does not have", async () => {
  await write("home/instead/example.org/tool/renamed/none.go", "package renamed");
  await expect(prepare()).rejects.toThrow(/tool\/renamed stands in for a package that .* does not have/);
});
