import { chmod, mkdir, mkdtemp, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { findHugo, findHugoOnPath, readHugoVersion } from "./find-hugo.ts";

let folder: string;

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), "castle-hugo-"));
});
afterEach(() => rm(folder, { recursive: true, force: true }));

async function program(path: string, output: string): Promise<string> {
  const file = join(folder, path);
  await mkdir(dirname(file), { recursive: true });
  await writeFile(file, `#!/bin/sh\ncat <<'END'\n${output}\nEND\n`);
  await chmod(file, 0o755);
  return file;
}

describe("Hugo is recognized", () => {
  it.each([
    [
      "a release archive",
      "hugo v0.165.0-76a5e18+extended linux/amd64 BuildDate=2026-08-12 VendorInfo=gohugoio",
    ],
    ["Homebrew", "hugo v0.165.0+extended+withdeploy darwin/arm64 BuildDate=2026-08-12 VendorInfo=Homebrew"],
    ["go install", "hugo v0.165.0 linux/amd64 BuildDate=unknown"],
    [
      "pip and pipx, whose launcher speaks first",
      "\u001b[95mRunning Hugo 0.165.0 via hugo-python-distributions at /x/hugo\u001b[0m\nhugo v0.165.0-76a5e18+extended linux/amd64 VendorInfo=hugo-python-distributions",
    ],
    [
      "one from before 0.81",
      "Hugo Static Site Generator v0.165.0-792EF0F4/extended linux/amd64 BuildDate: unknown",
    ],
  ])("in the version output of %s", async (_packer, output) => {
    await program("bin/hugo", output);
    const path = `${join(folder, "bin")}${delimiter}/usr/bin${delimiter}/bin`;
    expect(await findHugo("0.165.0", { PATH: path }, async () => undefined)).toBe("hugo");
  });

  it("inside a snap, bypassing the launcher that hides the build folder", async () => {
    const launcher = await program("usr/bin/snap", "error: cannot find /tmp");
    const inside = await program(
      "snap/hugo/current/bin/hugo",
      "hugo v0.165.0+extended linux/amd64 VendorInfo=snap:0.165.0",
    );
    await mkdir(join(folder, "snap/bin"));
    await symlink(launcher, join(folder, "snap/bin/hugo"));
    expect(await findHugoOnPath(join(folder, "snap/bin"))).toBe(inside);
  });

  it("and another program with that name is not", async () => {
    const other = await program("bin/hugo", "Hugo, a text adventure of 1995");
    expect(await readHugoVersion(other, "/usr/bin:/bin")).toBeUndefined();
  });
});
