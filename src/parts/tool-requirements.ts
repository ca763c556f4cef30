import { access, constants, readdir, stat } from "node:fs/promises";
import { delimiter, join } from "node:path";
import { env, platform } from "node:process";
import { CastleError } from "../support/errors/castle-error.ts";
import type { CastleNode } from "../spec/castle.ts";
import { exists } from "../support/exists.ts";
import { listDebianPackages } from "./debian-download.ts";
import { goRequirement, requiredGoVersion } from "./go-version.ts";
import { detectHostSystem, formatInstallLine, type HostSystem, installPackages } from "./package-manager.ts";
import { type Part, pinsFiles } from "./part.ts";
import { findFirmware } from "./firmware.ts";

/** A program, or a file of a development package, that has to be on this machine. */
export interface ToolRequirement {
  readonly name: string;
  /** Debian's package, which is translated for other systems; undefined if packages are too old. */
  readonly package: string | undefined;
  /**
   * Returns whether the tool exists, or what was found instead, such as another version. By default, `name` is looked
   * up on PATH.
   */
  readonly check?: () => Promise<boolean | string>;
  /** What to do if there is no package. */
  readonly hint?: string;
}

export interface MissingTool extends ToolRequirement {
  /** What was found instead; may be empty. */
  readonly found: string;
}

const tool = (name: string, fromPackage = name): ToolRequirement => ({ name, package: fromPackage });

const gcc = tool("gcc");
const libc: ToolRequirement = {
  ...tool("libc6-dev"),
  check: () => hasLibrary("libc.a"),
  hint: "install the static C library, libc.a (on RHEL: glibc-static from the CodeReady Builder repository)",
};
const seccomp: readonly ToolRequirement[] = [
  tool("pkg-config"),
  {
    ...tool("libseccomp-dev"),
    check: () => hasLibrary("libseccomp.a"),
    hint: "compiling runc needs libseccomp.a, and castle knows of no package that provides it on this system: build libseccomp with --enable-static, or use CASTLE_PARTS_SOURCE=download",
  },
];

/** GNU tar calls a program to decompress; the tar of macOS does not. */
const tarWith = (decompressor: ToolRequirement) => [
  tool("tar"),
  ...(platform === "darwin" ? [] : [decompressor]),
];
const debian = tarWith(tool("xz", "xz-utils"));

/** Tools for unpacking image layers and Debian packages. */
export const unpackTools: readonly ToolRequirement[] = [...tarWith(tool("gzip")), ...debian];

/** Checks the databases of a restored backup. */
export const sqliteTool: ToolRequirement = tool("sqlite3");

export const gitTool: ToolRequirement = tool("git");

/**
 * Tools that a running lab calls; runc and the rest are parts. modprobe is needed only if the kernel check finds
 * missing modules.
 */
export const labTools: readonly ToolRequirement[] = [
  tool("ip", "iproute2"),
  tool("nsenter", "util-linux"),
  tool("unshare", "util-linux"),
  tool("setpriv", "util-linux"),
  tool("mount"),
  tool("umount", "mount"),
  tool("sh", "dash"),
  tool("cp", "coreutils"),
  tool("mv", "coreutils"),
  tool("grep"),
  tool("sed"),
  tool("ps", "procps"),
  gitTool,
];

/** Tools that a lab needs for data disks. */
export const dataDiskTools: readonly ToolRequirement[] = [
  tool("losetup", "mount"),
  ...["mkfs.ext4", "e2fsck", "resize2fs"].map((name) => tool(name, "e2fsprogs")),
];

const qemuImg = tool("qemu-img", "qemu-utils");

/** Tools that a lab needs for any virtual machine. */
export const qemuTools: readonly ToolRequirement[] = [
  tool("qemu-system-x86_64", "qemu-system-x86"),
  qemuImg,
  tool("genisoimage"),
];

/** Tools that a lab needs to run these nodes as virtual machines. */
export function listVmTools(nodes: readonly CastleNode[]): readonly ToolRequirement[] {
  return [
    ...(nodes.length > 0 ? qemuTools : []),
    ...(nodes.some(({ firmware }) => firmware === "uefi") ? [{ ...tool("ovmf"), check: hasFirmware }] : []),
    ...(nodes.some(({ secureBoot }) => secureBoot) ? [tool("swtpm")] : []),
  ];
}

function hasFirmware(): Promise<boolean> {
  return findFirmware("q35").then(
    () => true,
    () => false,
  );
}

/** The tools needed to build these parts, without duplicates. `modules` is the `parts/` folder with the pinned modules. */
export async function buildTools(
  parts: readonly Part[],
  modules: string,
): Promise<readonly ToolRequirement[]> {
  const tools = new Map<string, ToolRequirement>();
  const need = (...wanted: readonly ToolRequirement[]) => {
    for (const one of wanted) tools.set(one.name, one);
  };
  const pins = pinsFiles(parts);
  if (pins.size > 0) need(goRequirement(await requiredGoVersion(modules, pins)));
  if (listDebianPackages(parts).length > 0) need(...debian);
  for (const { source } of parts) {
    if (source.kind === "c") need(gcc, libc);
    if (source.kind === "vm-image") need(qemuImg, tool("unshare", "util-linux"), tool("mount"));
    if (source.kind === "vm-keys") need(tool("openssl"));
    if (source.kind !== "go" || source.cgo !== true) continue;
    need(gcc, libc);
    if (source.tags?.includes("seccomp") === true) need(...seccomp);
  }
  return [...tools.values()];
}

/** The tools that are not on this machine, each once. Needs no shell. */
export async function findMissingTools(tools: readonly ToolRequirement[]): Promise<readonly MissingTool[]> {
  const unique = [...new Map(tools.map((one) => [one.name, one])).values()];
  const results = await Promise.all(unique.map(({ name, check }) => check?.() ?? isOnPath(name)));
  return unique.flatMap((one, index) => {
    const result = results[index];
    return result === true ? [] : [{ ...one, found: typeof result === "string" ? result : "" }];
  });
}

export interface MissingTools {
  readonly message: string;
  readonly hint: string;
  /** `packages` has this system's names of the packages that `installTools` would install. */
  readonly details: { readonly missing: readonly string[]; readonly packages: readonly string[] };
}

/** Names the missing tools, with the install line of a system, by default this one. */
export async function describeMissingTools(
  missing: readonly MissingTool[],
  system?: HostSystem,
): Promise<MissingTools> {
  const host = system ?? (await detectHostSystem());
  const packages = listPackages(missing, host);
  const unpackaged = missing.filter((one) => listPackages([one], host).length === 0);
  const hints = unpackaged.flatMap(({ hint }) => hint ?? []);
  const others = unpackaged.filter(({ hint }) => hint === undefined).map(({ name }) => name);
  if (others.length > 0) hints.unshift(`install ${others.join(", ")}, or correct PATH`);
  if (host.manager !== undefined && packages.length > 0) {
    hints.unshift(`${formatInstallLine(host.manager, packages, host.needsSudo)}, or pass --install-tools`);
  }
  const named = missing.map(({ name, found }) => (found === "" ? name : `${name} (found ${found})`));
  return {
    message: `required but not installed: ${named.join(", ")}`,
    hint: hints.join("; "),
    details: { missing: missing.map(({ name }) => name), packages },
  };
}

/**
 * Installs the tools that this system has packages of, if its package manager is on PATH. Check again afterwards.
 * @throws CastleError command/failed
 */
export async function installTools(missing: readonly ToolRequirement[], system?: HostSystem): Promise<void> {
  const host = system ?? (await detectHostSystem());
  const packages = listPackages(missing, host);
  if (host.manager === undefined || packages.length === 0 || !(await isOnPath(host.manager.program))) return;
  await installPackages(host.manager, packages, host.needsSudo);
}

/**
 * Checks all tools at once, and installs the missing ones on request.
 * @throws CastleError parts/tools-missing that names every one
 */
export async function ensureTools(tools: readonly ToolRequirement[], install: boolean): Promise<void> {
  let missing = await findMissingTools(tools);
  if (install && missing.length > 0) {
    await installTools(missing);
    missing = await findMissingTools(tools);
  }
  if (missing.length > 0) throw new CastleError("parts/tools-missing", await describeMissingTools(missing));
}

function listPackages(tools: readonly ToolRequirement[], { manager }: HostSystem): readonly string[] {
  if (manager === undefined) return [];
  return [
    ...new Set(tools.flatMap((one) => one.package ?? []).flatMap((name) => manager.names[name] ?? name)),
  ];
}

async function isOnPath(name: string): Promise<boolean> {
  for (const folder of (env["PATH"] ?? "/usr/bin:/bin").split(delimiter)) {
    const file = join(folder, name);
    const found = await access(file, constants.X_OK).then(
      () => stat(file),
      () => undefined,
    );
    if (found?.isFile() === true) return true;
  }
  return false;
}

async function hasLibrary(file: string): Promise<boolean> {
  const multiarch = (await readdir("/usr/lib").catch(() => [])).filter((name) => name.endsWith("-linux-gnu"));
  const folders = ["lib", "lib64", "local/lib", "local/lib64", ...multiarch.map((name) => `lib/${name}`)];
  return (await Promise.all(folders.map((folder) => exists(join("/usr", folder, file))))).includes(true);
}
