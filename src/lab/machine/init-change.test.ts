import { mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { run } from "../../support/run.ts";
import { prepareInit, runcWrapper } from "./init-change.ts";

let folder: string;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), "castle-oom-"));
});
afterEach(() => rm(folder, { recursive: true }));

test("init gets another uid_map only on a host without CAP_SYS_RESOURCE", async () => {
  expect((await prepareInit(folder, folder, [])).args.at(-1)).toContain("uid_map");
  expect((await prepareInit(folder, folder, ["CAP_SYS_RESOURCE"])).args.at(-1)).not.toContain("uid_map");
});

test("the wrapper replaces the root file system's runc, whose folder stays reachable", async () => {
  const rootfs = join(folder, "rootfs");
  await mkdir(join(rootfs, "usr/bin"), { recursive: true });
  await writeFile(join(rootfs, "usr/bin/runc"), "real");
  const change = await prepareInit(folder, rootfs, []);
  expect(change.mounts.slice(0, 2).map(({ source, destination }) => [source, destination])).toEqual([
    [join(rootfs, "usr/bin"), "/.castle-runc"],
    [join(folder, "runc"), "/usr/bin/runc"],
  ]);
  expect(await readFile(join(rootfs, "usr/bin/runc"), "utf8")).toBe("real");
});

/** The bundle's configuration as runc gets it from this wrapper. */
async function passThrough(text: string, config: object): Promise<unknown> {
  const wrapper = join(folder, "runc");
  await writeFile(wrapper, text.replace("/.castle-runc/runc", "/bin/echo"), { mode: 0o755 });
  await writeFile(join(folder, "config.json"), JSON.stringify(config));
  const { stdout } = await run(wrapper, ["--root", "/run/x", "create", "--bundle", folder, "name"]);
  expect(stdout).toBe(`--root /run/x create --bundle ${folder} name`);
  return JSON.parse(await readFile(join(folder, "config.json"), "utf8"));
}

test("a negative OOM score in a bundle becomes 0, and runc gets its arguments unchanged", async () => {
  const config = { process: { args: ["a b"], oomScoreAdj: -998 }, annotations: { note: '"oomScoreAdj":-5' } };
  expect(await passThrough(runcWrapper([]), config)).toEqual({
    ...config,
    process: { ...config.process, oomScoreAdj: 0 },
  });
});

test.each([
  ["a container of Talos", undefined, ["GOGC=300", "GOMAXPROCS=1", "GOGC=50"]],
  ["a pod of Kubernetes", "kube-system", ["GOGC=300", "GOMAXPROCS=1", "GOGC=50"]],
  ["no user pod", "kube-system-of-mine", ["GOGC=50"]],
])("%s gets the machine's Go settings before its own", async (_, namespace, env) => {
  const annotations = { "io.kubernetes.cri.sandbox-namespace": namespace };
  const args = ['"env":["in a text"]'];
  const wrapper = runcWrapper([], ["GOGC=300", "GOMAXPROCS=1"]);
  expect(await passThrough(wrapper, { process: { args, env: ["GOGC=50"] }, annotations })).toEqual({
    process: { args, env },
    annotations,
  });
});

const mount = (path: string, options: readonly string[]) => ({
  destination: path,
  type: "bind",
  source: path,
  options,
});

const bundle = (own: readonly string[], groups: readonly string[]) => ({
  process: { oomScoreAdj: -1 },
  mounts: [
    mount("/dev", ["bind", "rw"]),
    mount("/sys", own),
    mount("/sys/fs/cgroup", groups),
    { destination: "/sys", type: "sysfs", source: "sysfs", options: ["nosuid", "ro"] },
  ],
});

test.each([
  ["Talos 1.11", ["bind", "ro"], ["rbind", "rshared", "rw"]],
  ["Talos 1.14", ["bind", "ro"], ["bind", "rw"]],
])("the kubelet of %s receives mounts below /sys, but propagates none back", async (_, system, cgroups) => {
  expect(await passThrough(runcWrapper(["CAP_SYS_RESOURCE"]), bundle(system, cgroups))).toEqual(
    bundle(["rbind", "rslave", "ro"], ["rbind", "rslave", "rw"]),
  );
});

const newProc = { destination: "/proc", type: "proc", source: "proc", options: ["nosuid"] };

test.each([
  ["/podruntime/kubelet", mount("/proc", ["rbind", "rslave", "nosuid"])],
  ["podruntime/kubelet", mount("/proc", ["rbind", "rslave", "nosuid"])],
  ["/podruntime/etcd", newProc],
])("only the kubelet gets the machine's /proc: %s", async (cgroupsPath, proc) => {
  const linux = { cgroupsPath };
  expect(await passThrough(runcWrapper([]), { mounts: [newProc], linux })).toEqual({ mounts: [proc], linux });
});

test.each([{ readonlyPaths: ["/proc/sys"] }, { uidMappings: [] }])(
  "a pod with %j keeps its /proc",
  async (linux) => {
    const config = { annotations: { "io.kubernetes.cri.sandbox-namespace": "web" }, linux };
    expect(await passThrough(runcWrapper([]), config)).toEqual(config);
  },
);

test("the wrapper removes a capability that the host lacks from runc exec", async () => {
  await passThrough(runcWrapper([]), {});
  const file = join(folder, "process.json");
  await writeFile(file, JSON.stringify({ bounding: ["CAP_KILL", "CAP_SYS_RESOURCE"] }));
  await run(join(folder, "runc"), ["exec", "--process", file, "name"]);
  expect(JSON.parse(await readFile(file, "utf8"))).toEqual({ bounding: ["CAP_KILL"] });
});
