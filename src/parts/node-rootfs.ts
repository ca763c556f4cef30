import {
  chmod,
  copyFile,
  cp,
  link,
  lstat,
  mkdir,
  mkdtemp,
  readdir,
  rename,
  rm,
  symlink,
  writeFile,
} from "node:fs/promises";
import { dirname, join } from "node:path";
import { type DebianTreeOptions, unpackDebian } from "./debian-tree.ts";
import { busyboxBase, nodeBase } from "./debian-base.ts";

/** The locations of the pieces of a node's root file system. */
export interface NodePieces {
  readonly machined: string;
  /** Folder with containerd and its shim. */
  readonly containerd: string;
  readonly runc: string;
  /** Folder of the CNI plugins. */
  readonly plugins: string;
  /** flannel's plugin, which hands over to them. */
  readonly flannel: string;
  /** A tree of configuration files, laid out as on the node. */
  readonly files: string;
}

/**
 * Assembles the root file system of a Talos node in container mode. It matches the official image, but uses Debian's
 * builds of the userland tools.
 */
export async function assembleNodeRootfs(
  pieces: NodePieces & RuntimeConfig,
  tree: DebianTreeOptions,
): Promise<void> {
  await unpackDebian(nodeBase, tree);
  await installTalos(pieces, tree.folder);
  await writeRuntimeConfig(tree.folder, pieces);
  await writeFile(join(tree.folder, "usr/etc/in-container"), "true\n", { mode: 0o644 });
}

/** Adds the programs and files of Talos to a tree with Debian's tools. */
export async function installTalos(pieces: NodePieces, root: string): Promise<void> {
  const at = (path: string) => join(root, path);
  for (const path of folders) await mkdir(at(path), { recursive: true });
  for (const [path, source] of await programs(pieces)) await install(source, at(path), 0o755);
  for (const name of names) await link(at("usr/sbin/init"), at(`usr/sbin/${name}`));
  await cp(pieces.files, root, { recursive: true, verbatimSymlinks: true });
  // Talos bind-mounts what it renders over these, so they have to be there.
  for (const path of emptyFiles) await writeFile(at(path), "", { mode: 0o644 });
  for (const [path, target] of links) await symlink(target, at(path));
}

interface RuntimeConfig {
  readonly baseRuntimeSpec: string;
  /** TOML that Talos merges into containerd's configuration, before that of the user's patches. */
  readonly criConfig?: string | undefined;
}

const BUSYBOX_PROGRAMS = ["cat", "grep", "ls", "mount", "ps", "sed", "sh", "umount"];

/** Adds the lab's settings, and the programs that its scripts call, to the official Talos image in `tree.folder`. */
export async function completeOfficialRootfs(config: RuntimeConfig, tree: DebianTreeOptions): Promise<void> {
  const root = tree.folder;
  await writeRuntimeConfig(root, config);
  const folder = await mkdtemp(join(root, "busybox-"));
  await unpackDebian(busyboxBase, { ...tree, folder });
  await rename(join(folder, "usr/bin/busybox"), await clearPath(root, "usr/bin/busybox"));
  await rm(folder, { recursive: true });
  const taken = new Set(await readdir(join(root, "usr/bin")));
  for (const name of BUSYBOX_PROGRAMS)
    if (!taken.has(name)) await symlink("busybox", join(root, "usr/bin", name));
}

async function writeRuntimeConfig(
  root: string,
  { baseRuntimeSpec, criConfig }: RuntimeConfig,
): Promise<void> {
  for (const folder of ["etc", "system/etc"]) {
    await writeFile(await clearPath(root, `${folder}/cri/conf.d/base-spec.json`), baseRuntimeSpec, {
      mode: 0o600,
    });
  }
  if (criConfig === undefined) return;
  await writeFile(await clearPath(root, "etc/cri/conf.d/10-lab.part"), criConfig, { mode: 0o644 });
}

/** Makes room for a file without following links, which in an image may lead to the host's files. */
async function clearPath(root: string, path: string): Promise<string> {
  let folder = root;
  for (const name of dirname(path).split("/")) {
    folder = join(folder, name);
    const found = await lstat(folder).catch(() => undefined);
    if (found === undefined) await mkdir(folder);
    else if (!found.isDirectory())
      throw new Error(`cannot add /${path} to the image: ${name} is not a folder`);
  }
  await rm(join(root, path), { force: true });
  return join(root, path);
}

/** Other names of the Talos init binary; `reboot` and `sandboxd` since Talos 1.14. */
const names = ["poweroff", "shutdown", "reboot", "dashboard", "sandboxd"];

const folders = [
  "boot/EFI",
  "dev",
  "etc/cni/net.d",
  "etc/cri/conf.d/hosts",
  "etc/iscsi",
  "etc/kubernetes/manifests",
  "etc/nvme",
  "etc/selinux/targeted/contexts/files",
  "etc/ssl/certs",
  "mnt",
  "opt/cni/bin",
  "opt/containerd/bin",
  "opt/containerd/lib",
  "proc",
  "root",
  "run",
  "sys",
  "system/state",
  "tmp",
  "usr/etc",
  "usr/lib/firmware",
  "usr/lib/modules",
  "usr/lib/udev/rules.d",
  "usr/libexec/kubernetes",
  "usr/local/lib/kubelet/credentialproviders",
  "usr/local/share",
  "usr/share/spdx",
  "usr/share/zoneinfo/Etc",
  "var",
  ".extra",
];

const emptyFiles = [
  "etc/cri/conf.d/01-registries.part",
  "etc/cri/conf.d/20-customization.part",
  "etc/cri/conf.d/cri.toml",
  "etc/extensions.yaml",
  "etc/hostname",
  "etc/hosts",
  "etc/iscsi/initiatorname.iscsi",
  "etc/machine-id",
  "etc/nvme/hostid",
  "etc/nvme/hostnqn",
  "etc/resolv.conf",
  "etc/selinux/targeted/contexts/files/file_contexts",
];

const links: readonly (readonly [path: string, target: string])[] = [
  ["etc/localtime", "/usr/share/zoneinfo/Etc/UTC"],
  ["etc/ssl/certs/ca-certificates", "ca-certificates.crt"],
  ["etc/pki", "/etc/ssl"],
  ["usr/share/ca-certificates", "/etc/ssl"],
  ["usr/local/share/ca-certificates", "/etc/ssl"],
];

async function programs(pieces: NodePieces): Promise<[path: string, source: string][]> {
  const plugins = await readdir(pieces.plugins);
  return [
    ["usr/sbin/init", pieces.machined],
    ["usr/bin/containerd", join(pieces.containerd, "containerd")],
    ["usr/bin/containerd-shim-runc-v2", join(pieces.containerd, "containerd-shim-runc-v2")],
    ["usr/bin/runc", pieces.runc],
    ["opt/cni/bin/flannel", pieces.flannel],
    ...plugins.map((name): [string, string] => [`opt/cni/bin/${name}`, join(pieces.plugins, name)]),
  ];
}

async function install(source: string, target: string, mode: number): Promise<void> {
  await mkdir(dirname(target), { recursive: true });
  await copyFile(source, target);
  await chmod(target, mode);
}
