import { chmod, cp, mkdir, mkdtemp, readdir, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { build } from "esbuild";
import { afterAll, beforeAll, expect, test } from "vitest";
import { blobFile, readLayoutImage } from "../../src/clients/registry/layout-image.ts";
import { runcWrapper } from "../../src/lab/machine/init-change.ts";
import { nodeBase } from "../../src/parts/debian-base.ts";
import { findDebianMirrors } from "../../src/parts/debian-mirrors.ts";
import { unpackDebian } from "../../src/parts/debian-tree.ts";
import { completeOfficialRootfs } from "../../src/parts/node-rootfs.ts";
import { ensureTools, unpackTools } from "../../src/parts/tool-requirements.ts";
import { run } from "../../src/support/run.ts";
import { ensureDebianRoot } from "../fixtures/debian-root.ts";

const TIMEOUT_MS = 3_600_000;
const work = await mkdtemp(join(tmpdir(), "castle-debian-"));
const at = (...path: string[]) => join(work, ...path);
// Only this machine's own mirror, never Debian's archive or snapshots.
const [mirror] = (await findDebianMirrors(process.env, "")).main;
const env = { ...mirror?.env, CASTLE_DEBIAN_MIRROR: mirror?.url ?? "" };
const options = { env, timeout: TIMEOUT_MS };
const makeTrees = (name: string) => [at("node"), at("trees.mjs"), at(name), at("nginx")];
const runIn = async (root: string, ...command: string[]) => {
  const { stdout, stderr } = await run("chroot", [at(root), ...command], {
    env: { PATH: "/usr/sbin:/usr/bin" },
  });
  return stdout + stderr;
};
let digests: string;

/** An assignment of a PATH with only these programs, by the names that they get. */
async function makePath(name: string, programs: Record<string, string>): Promise<string> {
  await mkdir(at(name));
  for (const [link, program] of Object.entries(programs))
    await symlink(`/usr/bin/${program}`, at(name, link));
  return `PATH=${at(name)}`;
}

beforeAll(async () => {
  await ensureTools([...unpackTools, { name: "bsdtar", package: "libarchive-tools" }], true);
  await chmod(work, 0o755);
  await cp(process.execPath, at("node"));
  await cp(new URL("../../parts/nginx", import.meta.url), at("nginx"), { recursive: true });
  await build({
    entryPoints: [join(import.meta.dirname, "../fixtures/debian-trees.ts")],
    outfile: at("trees.mjs"),
    bundle: true,
    format: "esm",
    platform: "node",
    banner: { js: 'const require = process.getBuiltinModule("node:module").createRequire(import.meta.url);' },
  });
  const path = await makePath("gnu", { tar: "tar", xz: "xz" });
  digests = (await run("env", [path, ...makeTrees("plain")], options)).stdout;
}, TIMEOUT_MS);

afterAll(() => rm(work, { recursive: true, force: true }), TIMEOUT_MS);

test("the programs run when they are unpacked on a PATH without apt and dpkg", async () => {
  expect(digests.match(/sha256:\w{64}/g)).toHaveLength(4);
  for (const program of ["iptables", "nft", "conntrack", "mount", "kmod", "ls"]) {
    expect(await runIn("plain/imageBase", program, "--version")).toMatch(/\d/);
  }
  for (const program of ["ip", "mke2fs", "mkfs.xfs", "grep"]) {
    expect(await runIn("plain/nodeBase", program, "-V")).toMatch(/\d\.\d/);
  }
  expect(await runIn("plain/nodeBase", "find", "/", "-type", "f", "-perm", "/6000")).toBe("");
  const layout = at("plain/nginxBase");
  for (const { digest } of (await readLayoutImage(layout)).layers) {
    await run("tar", ["-xf", blobFile(layout, digest), "-C", layout]);
  }
  expect(await runIn("plain/nginxBase", "nginx", "-v")).toContain("nginx/1.22");
});

const IN_OVERLAY = `set -e
lower=$1 work=$2; shift 2
mkdir "$work/overlay"; mount -t tmpfs tmpfs "$work/overlay"; cd "$work/overlay"; mkdir upper work root
mount -t overlay overlay -o "lowerdir=$lower,upperdir=upper,workdir=work" root
mkdir -p "root$work"; mount --bind "$work" "root$work"
mount -t proc proc root/proc; mount --rbind /dev root/dev
cp --remove-destination /etc/hosts /etc/resolv.conf root/etc
rm -f root/var/lib/apt/lists/*_*
grep -q trixie root/etc/os-release
exec chroot root "$@"`;

test("Debian 13 without package lists makes the same files", { timeout: TIMEOUT_MS }, async () => {
  const enter = ["--mount", "sh", "-c", IN_OVERLAY, "sh", await ensureDebianRoot(), work];
  const { stdout } = await run("unshare", [...enter, ...makeTrees("trixie"), "--install-tools"], options);
  expect(stdout).toBe(digests);
});

test("an ordinary user with only bsdtar and a strict umask makes the same files", async () => {
  await run("install", ["-d", "-o", "65534", at("user")]);
  const user = [
    "--reuid=65534",
    "--regid=65534",
    "--clear-groups",
    "sh",
    "-c",
    'umask 077; exec env "$@"',
    "sh",
  ];
  const path = await makePath("bsd", { tar: "bsdtar" });
  expect((await run("setpriv", [...user, path, ...makeTrees("user")], options)).stdout).toBe(digests);
});

test("a tree for arm64 has that architecture's programs and leaves out the same files", async () => {
  await unpackDebian(nodeBase, { folder: at("arm"), downloads: at("downloads"), architecture: "arm64", env });
  const EM_AARCH64 = 183;
  expect((await readFile(at("arm/bin/ip"))).readUInt16LE(18)).toBe(EM_AARCH64);
  const libraries = await readdir(at("arm/usr/lib/aarch64-linux-gnu"));
  expect(libraries).toContain("libc.so.6");
  expect(libraries).not.toContain("gconv");
});

test("BusyBox runs the lab's runc wrapper in an image without a shell", async () => {
  for (const path of ["etc/cri/conf.d", ".castle-runc"]) await mkdir(at("talos", path), { recursive: true });
  await symlink("usr/bin", at("talos/bin"));
  await writeFile(at("outside"), "untouched");
  await symlink(at("outside"), at("talos/etc/cri/conf.d/base-spec.json"));
  await completeOfficialRootfs(
    { baseRuntimeSpec: "{}" },
    { folder: at("talos"), downloads: at("downloads"), env },
  );
  expect(await readFile(at("outside"), "utf8")).toBe("untouched");
  await writeFile(at("talos/wrapper"), runcWrapper([], ["A=1"]), { mode: 0o755 });
  await writeFile(at("talos/.castle-runc/runc"), "#!/bin/sh\ncat /config.json", { mode: 0o755 });
  const config = { env: ["B=2"], oomScoreAdj: -999, source: "/sys", options: ["bind", "rshared"] };
  await writeFile(at("talos/config.json"), JSON.stringify(config));
  // BusyBox's shell starts its own programs through /proc/self/exe.
  await mkdir(at("talos/proc"));
  const { stdout } = await run("unshare", [
    "--root",
    at("talos"),
    "--mount-proc",
    "/wrapper",
    "--bundle",
    "/",
  ]);
  expect(JSON.parse(stdout)).toEqual({
    ...config,
    env: ["A=1", "B=2"],
    oomScoreAdj: 0,
    options: ["rbind", "rslave"],
  });
});

test("mirrors and proxies come from apt's configuration", async () => {
  await mkdir(at("apt"));
  const files = {
    config: [
      `Dir::Etc "${at("apt")}";`,
      'Acquire::http::Proxy "http://proxy.invalid:3142";',
      'Acquire::http::Proxy::near.invalid "DIRECT";',
    ],
    mirrors: ["https://far.invalid/debian-security\tpriority:1"],
    "sources.list": [
      "deb http://vendor.invalid/linux/debian trixie stable",
      "deb http://near.invalid/ubuntu noble main",
      "deb http://me:secret@near.invalid/debian trixie main",
      `deb mirror+file://${at("apt/mirrors")} trixie-security main`,
    ],
  };
  for (const [name, lines] of Object.entries(files))
    await writeFile(at("apt", name), `${lines.join("\n")}\n`);
  const { main, security } = await findDebianMirrors(
    { PATH: process.env["PATH"], APT_CONFIG: at("apt/config") },
    "",
  );
  const proxied = { https_proxy: "http://proxy.invalid:3142" };
  expect(main[0]).toEqual({ url: "http://me:secret@near.invalid/debian", env: {} });
  expect(main[1]).toMatchObject({ url: "http://deb.debian.org/debian", env: proxied });
  expect(security[0]).toMatchObject({ url: "https://far.invalid/debian-security", env: proxied });
});
