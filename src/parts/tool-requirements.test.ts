import { mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, expect, it, vi } from "vitest";
import { goRequirement } from "./go-version.ts";
import { selectPackageManager } from "./package-manager.ts";
import {
  describeMissingTools,
  findMissingTools,
  gitTool,
  installTools,
  labTools,
} from "./tool-requirements.ts";

let bin: string;
const addProgram = (name: string, script = "", mode = 0o755) =>
  writeFile(join(bin, name), `#!/bin/sh\n${script}\n`, { mode });
const systemOf = (osRelease: string, needsSudo = false) => ({
  manager: selectPackageManager(osRelease),
  needsSudo,
});
const missing = [
  { name: "ip", package: "iproute2", found: "" },
  { name: "libseccomp-dev", package: "libseccomp-dev", found: "", hint: "build it" },
];

beforeEach(async () => {
  bin = await mkdtemp(join(tmpdir(), "castle-tools-"));
  vi.stubEnv("PATH", bin);
  return async () => {
    vi.unstubAllEnvs();
    await rm(bin, { recursive: true });
  };
});

it("finds only executable files, on a PATH without a shell", async () => {
  await Promise.all([addProgram("git"), addProgram("ps", "", 0o644), mkdir(join(bin, "ip"))]);
  const found = await findMissingTools([...labTools, ...labTools]);
  expect(found).toMatchObject(labTools.filter((tool) => tool !== gitTool));
});

it.each([
  ["echo go1.26.5", []],
  ["echo go1.27rc1", []],
  ["echo devel go1.27-0abc", []],
  ["echo go1.26.4", [{ found: "go1.26.4" }]],
  ["exit 1", [{ found: "" }]],
])("compares the version of a Go that runs %s", async (script, expected) => {
  await addProgram("go", script);
  expect(await findMissingTools([goRequirement("1.26.5")])).toMatchObject(expected);
});

it.each([
  ["ID=ubuntu\nID_LIKE=debian", "sudo apt-get install iproute2 libseccomp-dev, or pass --install-tools"],
  [
    "VERSION_ID=43\nID=fedora",
    "sudo dnf install iproute libseccomp-devel libseccomp-static, or pass --install-tools",
  ],
  ['ID="rocky"\nID_LIKE="rhel centos fedora"', "sudo dnf install iproute, or pass --install-tools; build it"],
  ["ID=manjaro\nID_LIKE=arch", "sudo pacman -S --needed iproute2, or pass --install-tools; build it"],
  ["ID=nixos", "install ip, or correct PATH; build it"],
])("gives the install line for %j", async (osRelease, hint) => {
  expect(await describeMissingTools(missing, systemOf(osRelease, true))).toMatchObject({ hint });
});

it("updates apt's lists if the installation needs it", async () => {
  await addProgram("apt-get", '[ -e "$0.log" ] || code=100; echo "$1" >>"$0.log"; exit $code');
  await installTools(missing, systemOf("ID=debian"));
  expect(await readFile(join(bin, "apt-get.log"), "utf8")).toBe("install\nupdate\ninstall\n");
});

it("installs through sudo and reports its failure", async () => {
  await Promise.all([addProgram("pacman"), addProgram("sudo", 'echo "denied: $*" >&2; exit 1')]);
  await expect(installTools(missing, systemOf("ID=arch", true))).rejects.toMatchObject({
    message: "cannot install iproute2: denied: pacman -S --needed --noconfirm iproute2",
    hint: "sudo pacman -S --needed iproute2",
  });
});
