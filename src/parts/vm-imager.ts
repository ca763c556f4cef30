import { generateKeyPairSync } from "node:crypto";
import { copyFile, cp, mkdir, readdir, readFile, rename, rm, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { writeImageLayout } from "../clients/registry/image-layout.ts";
import { writeLayer } from "../clients/registry/layer-writer.ts";
import type { DebianBase } from "../clients/registry/recipe.ts";
import { treeEntries } from "../clients/registry/tree-entries.ts";
import { joinArgs } from "../clients/talos/inherited-image.ts";
import { META_NETWORK_KEY } from "../clients/talos/meta-network.ts";
import { schematic } from "../clients/talos/schematic.ts";
import { run } from "../support/run.ts";
import { sha256 } from "../support/sha256.ts";
import { vmInstallerBase, vmKernelBase, vmNodeBase } from "./debian-base.ts";
import { type DebianTreeOptions, makeFolders, unpackDebian } from "./debian-tree.ts";
import { installTalos, type NodePieces } from "./node-rootfs.ts";
import type { VmImage, VmSystem } from "./part.ts";
import { LAB_KERNEL_ARGS } from "./vm-catalogue.ts";
import { DISK_FILE, INSTALLER_FOLDER } from "./vm-images.ts";

export interface ImagerPieces extends NodePieces {
  /** Folder with `init` and `installer`. */
  readonly programs: string;
  /** A tree of udev's files, laid out as on the node. */
  readonly udev: string;
  /** The folder `parts/vm`. */
  readonly scripts: string;
}

const TIMEOUT_MS = 1_200_000;
/** Where the imager and the installer read the kernel and the boot loader. */
const ASSETS = "usr/install/amd64";
/** The rules that name disks and load drivers. Debian's other rules call systemd. */
const UDEV_RULES =
  /^(50-udev-default|55-dm|60-(block|cdrom|persistent-storage)|75-net|80-(drivers|net)|95-dm)/;

/**
 * Assembles what the official imager's container has, from Debian's kernel and tools: the installer's root file system in
 * `root`, and the kernel, initramfs and boot loader in `assets`.
 */
export async function assembleImager(pieces: ImagerPieces, options: DebianTreeOptions): Promise<void> {
  const { folder, signal } = options;
  const root = join(folder, "root");
  const work = join(root, "tmp");
  await unpackTools(vmInstallerBase, { ...options, folder: root });
  await makeFolders(root, ["boot", "dev", "proc", "sys", "tmp/initramfs", ASSETS]);
  await copyFile(join(pieces.programs, "installer"), join(root, "usr/bin/installer"));
  await symlink("installer", join(root, "usr/bin/imager"));
  // mtools needs only this code page.
  await removeFiles(join(root, "usr/lib/x86_64-linux-gnu/gconv"), (name) => /(?<!IBM850)\.so$/.test(name));

  await assembleRootfs(pieces, { ...options, folder: join(work, "rootfs") });
  await unpackDebian(vmKernelBase, { ...options, folder: join(work, "kernel") });
  await copyFile(join(pieces.programs, "init"), join(work, "initramfs/talos-init"));
  const script = await readFile(join(pieces.scripts, "initramfs.sh"), "utf8");
  await runInRoot(root, { command: ["sh", "-c", `${BUSYBOX_PATH}\n${script}`], signal });
  await rename(join(work, "assets"), join(folder, "assets"));
  await rm(work, { recursive: true });
  await makeFolders(root, ["tmp"]);
}

/** Debian's BusyBox prefers its own applets, whose depmod, modprobe and cpio lack options. */
const BUSYBOX_PATH = ["cpio", "depmod", "modprobe", "xz"]
  .map((name) => `${name}() { /usr/bin/${name} "$@"; }`)
  .join("\n");

async function assembleRootfs(pieces: ImagerPieces, tree: DebianTreeOptions): Promise<void> {
  const at = (path: string) => join(tree.folder, path);
  await unpackTools(vmNodeBase, tree);
  await removeFiles(at("usr/lib/udev/rules.d"), (name) => !UDEV_RULES.test(name));
  await installTalos(pieces, tree.folder);
  await cp(pieces.udev, tree.folder, { recursive: true });
  await symlink("udevadm", at("usr/bin/systemd-udevd"));
  await rm(at("etc/ca-certificates"), { recursive: true });
  await symlink("/etc/ssl", at("etc/ca-certificates"));
  // machined does not start udev without this file.
  await writeFile(at("usr/lib/udev/hwdb.bin"), "");
}

/** With one folder for all programs, as in Talos, which calls both /sbin/NAME and /bin/NAME. */
async function unpackTools(base: DebianBase, tree: DebianTreeOptions): Promise<void> {
  const at = (path: string) => join(tree.folder, path);
  await unpackDebian(base, tree);
  for (const name of await readdir(at("usr/sbin")))
    await rename(at(`usr/sbin/${name}`), at(`usr/bin/${name}`));
  await rm(at("usr/sbin"), { recursive: true });
  await symlink("bin", at("usr/sbin"));
  await symlink("busybox", at("usr/bin/sh"));
  // Talos asks mkfs.xfs for the defaults of its own kernel, which Debian 13's does not have yet.
  await symlink("lts_6.12.conf", at("usr/share/xfsprogs/mkfs/lts_6.18.conf"));
}

async function removeFiles(folder: string, isUnwanted: (name: string) => boolean): Promise<void> {
  for (const name of (await readdir(folder)).filter(isUnwanted)) await rm(join(folder, name));
}

/** The imager needs a certificate for the boot loader and the kernel, and a key for the TPM's policy. */
export async function generateSigningKeys(folder: string): Promise<void> {
  for (const name of ["uki.key", "pcr.key"]) {
    // The imager reads only PKCS #1.
    const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
    await writeFile(join(folder, name), privateKey.export({ type: "pkcs1", format: "pem" }), { mode: 0o600 });
  }
  const certificate = ["-x509", "-days", "36500", "-subj", "/CN=castle lab", "-out", "uki.crt"];
  await run("openssl", ["req", "-new", "-key", "uki.key", ...certificate], { cwd: folder });
}

/** The imager's default, which it increases for the boot partitions. */
const DISK_BYTES = 1246 * 1024 ** 2;

interface ImageBuild {
  readonly version: string;
  /** From `assembleImager`. */
  readonly imager: string;
  /** From `generateSigningKeys`; undefined without secure boot. */
  readonly keys: string | undefined;
  readonly folder: string;
  readonly signal?: AbortSignal | undefined;
}

/** Runs the Talos imager for the two files that the Image Factory would serve: the disk image and the installer. */
export async function buildVmImage(
  image: Omit<VmImage, "url" | "extensions">,
  { version, imager, keys, folder, signal }: ImageBuild,
): Promise<void> {
  const { platform, secureBoot, installer = image } = image;
  const [root, work] = [join(imager, "root"), join(folder, "work")];
  await mkdir(work, { mode: 0o700 });
  if (keys !== undefined) await cp(keys, work, { recursive: true });
  const signers = {
    secureBootSigner: { keyPath: "/tmp/uki.key", certPath: "/tmp/uki.crt" },
    pcrSigner: { keyPath: "/tmp/pcr.key" },
  };
  const input = {
    baseInstaller: { imageRef: "installer", ociPath: "/tmp/base" },
    systemExtensions: [{ tarballPath: "/tmp/schematic.tar" }],
    ...(secureBoot && { secureboot: signers }),
  };
  const runImager = async (system: VmSystem, output: object, meta?: string) => {
    await packSchematic(system, work);
    const customization = {
      // An adopted node has the lab's arguments as its own.
      extraKernelArgs: joinArgs(LAB_KERNEL_ARGS, system.kernelArgs),
      metaContents: meta === undefined ? [] : [{ key: META_NETWORK_KEY, value: meta }],
    };
    const profile = { arch: "amd64", platform: system.platform, secureboot: secureBoot, version, input };
    await runInRoot(root, {
      command: ["imager", "--output", "/tmp", "-"],
      input: JSON.stringify({ ...profile, customization, output: { outFormat: "raw", ...output } }),
      mounts: { tmp: work, [ASSETS]: join(imager, "assets") },
      signal,
    });
  };
  const variant = secureBoot ? "-secureboot" : "";
  const disk = join(work, `${platform}-amd64${variant}.raw`);
  const imageOptions = { diskSize: DISK_BYTES, diskFormat: "raw" };
  await runImager(image, { kind: "image", imageOptions }, image.meta);
  await run("qemu-img", ["convert", "-f", "raw", "-O", "qcow2", disk, join(folder, DISK_FILE)], {
    timeout: TIMEOUT_MS,
  });
  await writeEmptyLayout(join(work, "base"));
  await runImager(installer, { kind: "installer" });
  const assets = await unpackLastLayer(join(work, `installer-amd64${variant}.tar`), work);
  // Not compressed, because an emulated node would take minutes to unpack it.
  const layout = join(folder, INSTALLER_FOLDER);
  const options = { blobs: join(layout, "blobs/sha256"), compression: "none", signal } as const;
  const layers = [
    await writeLayer(treeEntries(root), options),
    await writeLayer(treeEntries(assets), options),
  ];
  await writeImageLayout(layout, layers, { architecture: "amd64", entrypoint: ["/bin/installer"] });
  await rm(work, { recursive: true });
}

/** The imager adds the kernel and the boot loader to a base image, which it selects by platform. */
async function writeEmptyLayout(folder: string): Promise<void> {
  const manifest = await writeImageLayout(folder, [], { architecture: "amd64", entrypoint: [] });
  const manifests = [{ ...manifest, platform: { os: "linux", architecture: "amd64" } }];
  await writeFile(join(folder, "index.json"), JSON.stringify({ schemaVersion: 2, manifests }));
}

/** @returns a new folder in `work` */
async function unpackLastLayer(archive: string, work: string): Promise<string> {
  const folder = join(work, "layer");
  await makeFolders(folder, ["."]);
  const layer = (await run("tar", ["-tf", archive])).stdout
    .split("\n")
    .findLast((name) => name.endsWith(".gz"));
  if (layer === undefined) throw new Error("the imager's installer has no layer");
  await run("tar", ["-xf", archive, "-C", work, layer]);
  await run("tar", ["-xzf", join(work, layer), "-C", folder]);
  return folder;
}

/** The factory adds an empty extension whose version is the schematic's ID, with its text. castle reads it from the nodes. */
async function packSchematic(system: VmSystem, folder: string): Promise<void> {
  const text = schematic([], system.kernelArgs);
  const { id, text: extraInfo } = system.schematic ?? { id: sha256(text), text };
  const compatibility = { talos: { version: ">= 1.0.0" } };
  const metadata = {
    name: "schematic",
    version: id,
    author: "castle",
    description: "ID",
    compatibility,
    extraInfo,
  };
  await writeFile(join(folder, "manifest.yaml"), JSON.stringify({ version: "v1alpha1", metadata }));
  await rm(join(folder, "rootfs"), { recursive: true, force: true });
  await mkdir(join(folder, "rootfs/usr/local/share/schematic"), { recursive: true });
  await writeFile(join(folder, "rootfs/usr/local/share/schematic", id), "");
  await run("tar", ["-cf", "schematic.tar", "manifest.yaml", "rootfs"], { cwd: folder });
}

interface RootCommand {
  readonly command: readonly string[];
  readonly input?: string;
  /** Folders of the host, by their path in the root. */
  readonly mounts?: Readonly<Record<string, string>>;
  readonly signal: AbortSignal | undefined;
}

/** Arguments: the root, pairs of a folder and its mount point, `--`, and the command. */
const ENTER_ROOT = `set -e
root=$1; shift
mount --bind /dev "$root/dev"
mount -t proc proc "$root/proc"
while [ "$1" != -- ]; do mount --bind "$1" "$root/$2"; shift 2; done
shift
exec env -i PATH=/usr/bin "$(command -v chroot)" "$root" "$@"`;

/** Without a network, and with mounts that end with the command. */
async function runInRoot(
  root: string,
  { command, input = "", mounts = {}, signal }: RootCommand,
): Promise<void> {
  const pairs = Object.entries(mounts).flatMap(([path, source]) => [source, path]);
  await run("unshare", ["--mount", "--net", "sh", "-c", ENTER_ROOT, "sh", root, ...pairs, "--", ...command], {
    title: `${command[0]} in ${root}`,
    input,
    timeout: TIMEOUT_MS,
    ...(signal && { signal }),
  });
}
