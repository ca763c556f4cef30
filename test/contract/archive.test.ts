import { mkdir, mkdtemp, readdir, readFile, realpath, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join, relative } from "node:path";
import { execa } from "execa";
import { afterAll, beforeAll, expect, test } from "vitest";
import manifest from "../../package.json" with { type: "json" };
import { createPathWithoutNode, installArchive } from "../fixtures/installed-package.ts";

const folder = await realpath(await mkdtemp(join(tmpdir(), "castle archive-")));
const cwd = join(folder, "work");
let [program, root, archive, PATH] = ["", "", "", ""];

const run = (file: string, args: readonly string[], env: Record<string, string> = {}) =>
  execa(file, args, { cwd, env: { HOME: cwd, PATH, ...env }, extendEnv: false, reject: false });

beforeAll(async () => {
  await mkdir(cwd);
  ({ program, root, archive } = await installArchive(join(folder, "opt")));
  PATH = await createPathWithoutNode(join(folder, "path"));
});
afterAll(() => rm(folder, { recursive: true }));

test("it writes and validates a castle.yaml on a PATH without Node.js, and passes on the exit code", async () => {
  expect((await run("sh", ["-c", "command -v node nodejs npm"])).stdout).toBe("");
  expect(await run(program, ["init", "-f", "my cluster.yaml"])).toMatchObject({ exitCode: 0 });
  expect((await run(program, ["validate", "-f", "my cluster.yaml"])).stdout).toContain("is valid");
  expect(await run(program, ["validate", "-f", "absent.yaml"])).toMatchObject({ exitCode: 2 });
});

test("it starts from its folder on the PATH, through links, and with no other program", async () => {
  const links = join(folder, "links");
  await mkdir(links);
  await symlink(program, join(links, "absolute"));
  await symlink(relative(links, program), join(links, "relative"));
  await symlink("relative", join(links, "castle"));
  await symlink(dirname(program), join(links, "bin"));
  const lines = [
    [dirname(program), "castle"],
    [links, "castle"],
    [join(links, "bin"), "castle"],
    ["/nonexistent", "../links/absolute"],
    ["/nonexistent", "cd ../links && /bin/sh castle"],
    ["/nonexistent", "cd .. && CDPATH=. && export CDPATH && links/bin/castle"],
  ];
  for (const [path = "", line] of lines) {
    const { stdout, stderr } = await run("/bin/sh", ["-c", `${line} --version`], { PATH: path });
    expect({ line, stdout, stderr }).toEqual({ line, stdout: manifest.version, stderr: "" });
  }
});

test("castle runs in the Node.js of the archive, which it also uses for its own processes", async () => {
  const preload = join(cwd, "preload.cjs");
  await writeFile(preload, "console.error(process.execPath)");
  const env = { PATH: process.env["PATH"] ?? "", NODE_OPTIONS: `--require "${preload}"` };
  expect((await run(program, ["--version"], env)).stderr).toBe(join(root, "libexec/node/node"));
});

test("it has all licenses, adds only castle to a PATH, and belongs to root", async () => {
  expect(await readFile(join(root, "LICENSE"), "utf8")).toContain("Apache License");
  expect(await readFile(join(root, "libexec/node/LICENSE"), "utf8")).toContain("Node.js contributors");
  expect(await readFile(join(root, "THIRD-PARTY-LICENSES.txt"), "utf8")).toContain("\nzod ");
  expect(await readdir(join(root, "bin"))).toEqual(["castle"]);
  const { stdout } = await execa("tar", ["-tvzf", archive], { lines: true });
  expect(stdout.filter((line) => !/^[d-]rw.r-.r-. 0\/0 /.test(line))).toEqual([]);
});
