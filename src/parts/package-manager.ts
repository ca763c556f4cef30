import { readFile } from "node:fs/promises";
import { getuid, platform } from "node:process";
import { CastleError } from "../support/errors/castle-error.ts";

export interface PackageManager {
  readonly program: string;
  readonly install: readonly string[];
  /** Arguments that suppress questions. */
  readonly unattended: readonly string[];
  /** Packages by Debian's name, where the names differ. An empty list means that there is no package. */
  readonly names: Readonly<Record<string, readonly string[]>>;
}

export interface HostSystem {
  /** Undefined on a distribution that castle does not know. */
  readonly manager: PackageManager | undefined;
  readonly needsSudo: boolean;
}

const apt: PackageManager = {
  program: "apt-get",
  install: ["install"],
  unattended: ["-y", "-q", "--no-install-recommends"],
  names: {},
};
const commonNames = {
  dash: ["bash"],
  mount: ["util-linux"],
  procps: ["procps-ng"],
  sqlite3: ["sqlite"],
  "xz-utils": ["xz"],
  ovmf: ["edk2-ovmf"],
  "qemu-utils": ["qemu-img"],
};
const dnf: PackageManager = {
  program: "dnf",
  install: ["install"],
  unattended: ["-y"],
  names: {
    ...commonNames,
    iproute2: ["iproute"],
    "libc6-dev": ["glibc-static"],
    "libseccomp-dev": ["libseccomp-devel", "libseccomp-static"],
    "pkg-config": ["pkgconf-pkg-config"],
  },
};
const pacman: PackageManager = {
  program: "pacman",
  install: ["-S", "--needed"],
  unattended: ["--noconfirm"],
  names: {
    ...commonNames,
    "libc6-dev": ["glibc"],
    "libseccomp-dev": [],
    "pkg-config": ["pkgconf"],
    genisoimage: ["cdrtools"],
  },
};
const brew: PackageManager = {
  program: "brew",
  install: ["install"],
  unattended: [],
  names: { dash: [], "libc6-dev": [], "libseccomp-dev": [], procps: [], tar: [], "xz-utils": ["xz"] },
};

const MANAGERS = new Map([
  ["debian", apt],
  ["ubuntu", apt],
  ["fedora", dnf],
  // glibc-static is in a repository that is disabled by default.
  ["rhel", { ...dnf, names: { ...dnf.names, "libc6-dev": [], "libseccomp-dev": [] } }],
  ["arch", pacman],
]);

const INSTALL_TIMEOUT_MS = 600_000;

export async function detectHostSystem(): Promise<HostSystem> {
  if (platform === "darwin") return { manager: brew, needsSudo: false };
  const osRelease = await readFile("/etc/os-release", "utf8").catch(() => "");
  return { manager: selectPackageManager(osRelease), needsSudo: getuid?.() !== 0 };
}

/** @param osRelease the content of /etc/os-release */
export function selectPackageManager(osRelease: string): PackageManager | undefined {
  return [/^ID=(.*)/m, /^ID_LIKE=(.*)/m]
    .flatMap((field) => field.exec(osRelease)?.[1]?.match(/[\w.-]+/g) ?? [])
    .map((id) => MANAGERS.get(id))
    .find(Boolean);
}

export function formatInstallLine(
  manager: PackageManager,
  packages: readonly string[],
  needsSudo: boolean,
): string {
  return [...(needsSudo ? ["sudo"] : []), manager.program, ...manager.install, ...packages].join(" ");
}

/** @throws CastleError command/failed */
export async function installPackages(
  manager: PackageManager,
  packages: readonly string[],
  needsSudo: boolean,
): Promise<void> {
  // Unlike `run`, execa leaves the program its terminal, where sudo asks for the password.
  const { execa } = await import("execa");
  const call = (args: readonly string[]) =>
    execa(needsSudo ? "sudo" : manager.program, needsSudo ? [manager.program, ...args] : args, {
      env: { DEBIAN_FRONTEND: "noninteractive", LC_ALL: "C" },
      stdin: "ignore",
      timeout: INSTALL_TIMEOUT_MS,
      reject: false,
    });
  const args = [...manager.install, ...manager.unattended, ...packages];
  let result = await call(args);
  if (manager === apt && result.exitCode === 100) {
    // A fresh machine has no package lists yet.
    await call(["update", "-q"]);
    result = await call(args);
  }
  if (!result.failed) return;
  const reason = result.stderr === "" ? result.shortMessage : result.stderr.split("\n").slice(-8).join("\n");
  throw new CastleError("command/failed", {
    message: `cannot install ${packages.join(", ")}: ${reason}`,
    hint: formatInstallLine(manager, packages, needsSudo),
  });
}
