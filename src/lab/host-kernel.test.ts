import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { writeFileAtomic } from "../support/write-file.ts";
import {
  assertBootable,
  assertRunsCilium,
  findKernelProblems,
  type HostKernel,
  selectLabVersions,
} from "./host-kernel.ts";
import { ensureKernelFeatures, kernelFeatures } from "./lan/kernel.ts";

let kernel: HostKernel;
const write = (path: string, text: string) => writeFileAtomic(join(kernel.root, path), text);
const listMessages = async (talos: string) =>
  (await findKernelProblems(talos, kernel)).map(({ message }) => message);

beforeEach(async () => {
  kernel = { name: "Linux", release: "6.12.1", root: await mkdtemp(join(tmpdir(), "castle-kernel-")) };
  await write("sys/fs/cgroup/cgroup.controllers", "cpuset cpu io memory pids\n");
  await write("boot/config-6.12.1", kernelFeatures.map(({ option }) => `CONFIG_${option}=m\n`).join(""));
  await write(
    "lib/modules/6.12.1/modules.dep",
    kernelFeatures.map(({ module }) => `kernel/${module}.ko.xz:\n`).join(""),
  );
});
afterEach(() => rm(kernel.root, { recursive: true }));

test.each([
  ["6.1.0-40-amd64", "v1.13.9"],
  ["6.8.0-31-generic", "v1.13.9"],
  ["6.14.0-63.fc42.x86_64", "v1.13.9"],
  ["6.15-rc7", "v1.14.1"],
  ["7.0.3-arch1-1", "v1.14.1"],
])("Linux %s gets Talos %s", (release, talos) => {
  expect(selectLabVersions({ ...kernel, release }).talos).toBe(talos);
});

test("a distribution's standard kernel has no problems", async () => {
  expect(await listMessages("v1.13.9")).toEqual([]);
});

test("all problems are listed at once", async () => {
  await write("sys/fs/cgroup/cgroup.controllers", "cpuset cpu pids\n");
  await write("lib/modules/6.12.1/modules.dep", "");
  await write("sys/module/overlay/refcnt", "1");
  expect(await listMessages("v1.14.1")).toEqual([
    "Talos v1.14.1 needs Linux 6.15 or newer in a lab, but this host runs 6.12.1",
    "/sys/fs/cgroup lacks these cgroup controllers: memory",
    expect.stringContaining("lacks these modules: veth, bridge"),
  ]);
});

test("modules are not reported as missing if the host has no /lib/modules", async () => {
  await rm(join(kernel.root, "lib"), { recursive: true });
  expect(await listMessages("v1.13.9")).toEqual([]);
});

test("on another operating system, that is the only problem reported", async () => {
  kernel = { ...kernel, name: "Darwin" };
  expect(await listMessages("v1.14.1")).toEqual(["A lab needs Linux, but this host runs Darwin"]);
});

test.each([
  ["6.12.1", "use a host with Linux 6.15 or newer, or take v1.13.9"],
  ["5.10.0", "use a host with Linux 6.15 or newer"],
])("the error on Linux %s suggests only versions that can boot", (release, hint) => {
  expect(() => assertBootable("v1.14.1", ({ talos }) => `take ${talos}`, { ...kernel, release })).toThrow(
    expect.objectContaining({ code: "lab/kernel-too-old", hint }),
  );
});

test("Cilium needs BPF, and cgroup v2 alone or beside v1", async () => {
  await expect(assertRunsCilium(kernel)).rejects.toThrow("CONFIG_DEBUG_INFO_BTF");
  await rm(join(kernel.root, "boot"), { recursive: true });
  await assertRunsCilium(kernel);
  await rm(join(kernel.root, "sys"), { recursive: true });
  await expect(assertRunsCilium(kernel)).rejects.toThrow("needs: cgroup v2 at");
  await write("sys/fs/cgroup/unified/cgroup.controllers", "");
  await assertRunsCilium(kernel);
});

const ROOT_STATUS = "Uid:\t0\t0\t0\t0\nCapEff:\t000001ffffffffff\n";
const DOCKER_STATUS = "Uid:\t0\t0\t0\t0\nCapEff:\t00000000a80425fb\n";
const READ_ONLY = "proc /proc/sys proc ro,nosuid 0 0\ncgroup /sys/fs/cgroup cgroup2 ro,nosuid 0 0\n";
const VERSION_1 = (mode: string) =>
  `tmpfs /sys/fs/cgroup tmpfs ro,mode=755 0 0\ncgroup /sys/fs/cgroup/memory cgroup ${mode},memory 0 0\n`;

test.each([
  [
    "Docker's defaults",
    { status: DOCKER_STATUS, mounts: READ_ONLY },
    "it lacks CAP_NET_ADMIN, CAP_SYS_ADMIN; /proc/sys is read-only; /sys/fs/cgroup is read-only",
  ],
  ["read-only cgroup v1", { mounts: VERSION_1("ro") }, "/sys/fs/cgroup is read-only"],
  [
    "an unprivileged LXC container",
    { uid_map: "  0  100000  65536\n" },
    "it is root only in a user namespace",
  ],
  ["a host with systemd and cgroup v1", { mounts: VERSION_1("rw") }, undefined],
  [
    "a later mount that is writable",
    { mounts: `${READ_ONLY}${READ_ONLY.replaceAll("ro,", "rw,")}` },
    undefined,
  ],
  ["another user", { status: "Uid:\t1000\t1000\t1000\t1000\nCapEff:\t0000000000000000\n" }, undefined],
])("root's privileges with %s", async (_, files, reason) => {
  const usual = { status: ROOT_STATUS, uid_map: "  0  0  4294967295\n", mounts: "" };
  for (const [name, text] of Object.entries({ ...usual, ...files })) await write(`proc/self/${name}`, text);
  const reasons = (await listMessages("v1.13.9")).map((message) => message.split(": ")[1]);
  expect(reasons).toEqual(reason === undefined ? [] : [reason]);
});

test("a probe that fails without privileges does not advise modprobe", async () => {
  await write("proc/self/status", DOCKER_STATUS);
  const feature = { module: "castle_no_such", purpose: "the LAN", isPresent: async () => false };
  await expect(ensureKernelFeatures([feature], kernel.root)).rejects.toMatchObject({ code: "lab/not-root" });
});
