import {
  chmod,
  lstat,
  mkdir,
  readdir,
  readFile,
  rename,
  rm,
  rmdir,
  symlink,
  writeFile,
} from "node:fs/promises";
import { join } from "node:path";
import { platform } from "node:process";
import type { DebianBase } from "../clients/registry/recipe.ts";
import { treeEntries } from "../clients/registry/tree-entries.ts";
import { machineArchitecture } from "../support/architecture.ts";
import { run } from "../support/run.ts";
import { type DebianDownloadOptions, downloadDebianPackages } from "./debian-download.ts";

export interface DebianTreeOptions extends DebianDownloadOptions {
  /** The tree; has to be empty or missing. */
  readonly folder: string;
}

const MULTIARCH = { amd64: "x86_64-linux-gnu", arm64: "aarch64-linux-gnu" };

/**
 * Unpacks Debian packages into a folder without a chroot and without running their scripts. Then does the scripts' work
 * that a node needs: merged /usr, the iptables alternatives and the CA bundle.
 */
export async function unpackDebian(base: DebianBase, options: DebianTreeOptions): Promise<void> {
  const { folder, architecture = machineArchitecture() } = options;
  const archives = await downloadDebianPackages(base.packages, options);
  await makeFolders(folder, [".", "etc", "run", "usr", "var"]);
  for (const archive of archives) await unpack(archive, options);
  await mergeUsr(folder);
  for (const path of base.drop) {
    await rm(join(folder, path.replace(MULTIARCH.amd64, MULTIARCH[architecture])), {
      recursive: true,
      force: true,
    });
  }
  if (base.packages.includes("iptables")) await linkAlternatives(folder);
  if (base.packages.includes("ca-certificates")) await writeCertificateBundle(folder);
  // setuid is useless when root is the only user, and a risk in an image.
  for (const entry of treeEntries(folder)) {
    if (entry.type === "file" && (entry.mode & 0o6000) !== 0)
      await chmod(join(folder, entry.path), entry.mode & ~0o6000);
  }
}

/** Creates folders that every user of an image can read, whatever the umask. */
export async function makeFolders(root: string, paths: readonly string[]): Promise<void> {
  for (const path of paths) {
    await mkdir(join(root, path), { recursive: true });
    await chmod(join(root, path), 0o755);
  }
}

const ACCOUNTS =
  "root:x:0:0:root:/root:/sbin/nologin\nnobody:x:65534:65534:nobody:/nonexistent:/sbin/nologin\n";
const GROUPS = "root:x:0:\nnogroup:x:65534:\n";

/** Runs after unpacking, because only GNU tar can unpack through links to folders. */
async function mergeUsr(folder: string): Promise<void> {
  for (const name of ["bin", "sbin", "lib", "lib64"]) {
    await makeFolders(folder, [name]);
    await moveInto(join(folder, name), join(folder, "usr", name));
    await symlink(`usr/${name}`, join(folder, name));
  }
  // Debian makes these by script: Talos binds /run over the kubelet's /var/run, and the kubelet looks in /run.
  await symlink("../run", join(folder, "var", "run"));
  // base-passwd writes these by script: the kubelet reads them for its user namespaces.
  await writePublicFile(join(folder, "etc", "passwd"), ACCOUNTS);
  await writePublicFile(join(folder, "etc", "group"), GROUPS);
}

async function moveInto(source: string, target: string): Promise<void> {
  const existing = await lstat(target).catch(() => undefined);
  if (existing?.isDirectory() !== true) return rename(source, target);
  for (const name of await readdir(source)) await moveInto(join(source, name), join(target, name));
  return rmdir(source);
}

async function writePublicFile(file: string, content: string): Promise<void> {
  await writeFile(file, content);
  await chmod(file, 0o644);
}

async function unpack(archive: string, { folder, signal }: DebianTreeOptions): Promise<void> {
  await run("tar", ["-x", "-J", "-p", "--no-same-owner", "-f", "-", "-C", folder], {
    input: await readDataArchive(archive),
    // bsdtar converts names to the locale's encoding, and one certificate's name is not ASCII.
    env: { LC_ALL: platform === "darwin" ? "en_US.UTF-8" : "C.UTF-8" },
    signal,
  });
}

/** A package is an ar archive: 8 bytes of magic, then members with 60-byte headers, padded to even sizes. */
async function readDataArchive(file: string): Promise<Buffer> {
  const bytes = await readFile(file);
  for (let at = 8; at < bytes.length; ) {
    const header = bytes.toString("latin1", at, at + 60);
    const size = Number(header.slice(48, 58));
    if (header.startsWith("data.tar.xz")) return bytes.subarray(at + 60, at + 60 + size);
    at += 60 + size + (size % 2);
  }
  throw new Error(`${file} has no data.tar.xz`);
}

/** The nft flavor, as on Debian: the kernel's modern interface, shared with the Talos rules. */
async function linkAlternatives(folder: string): Promise<void> {
  for (const family of ["iptables", "ip6tables"]) {
    for (const suffix of ["", "-save", "-restore"]) {
      await symlink("xtables-nft-multi", join(folder, "usr/sbin", `${family}${suffix}`));
    }
  }
}

async function writeCertificateBundle(folder: string): Promise<void> {
  const source = join(folder, "usr/share/ca-certificates/mozilla");
  const names = (await readdir(source)).filter((name) => name.endsWith(".crt")).sort();
  const certificates = await Promise.all(names.map((name) => readFile(join(source, name), "utf8")));
  await mkdir(join(folder, "etc/ssl/certs"), { recursive: true });
  await writePublicFile(
    join(folder, "etc/ssl/certs/ca-certificates.crt"),
    certificates.map((text) => (text.endsWith("\n") ? text : `${text}\n`)).join(""),
  );
  await rm(join(folder, "usr/share/ca-certificates"), { recursive: true });
}
