import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { cgroupChildren, cgroupFolders, cgroupProcesses, weighSharedCgroup } from "./cgroup.ts";
import { readMemoryUsage, readUsage } from "./usage.ts";

let root: string;
beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), "castle-cgroup-"));
});
afterEach(() => rm(root, { recursive: true }));

async function plant(files: Readonly<Record<string, string>>): Promise<void> {
  for (const [path, content] of Object.entries(files)) {
    await mkdir(join(root, dirname(path)), { recursive: true });
    await writeFile(join(root, path), content);
  }
}

test("cgroup v1: memory usage excludes the inactive cache of the whole tree", async () => {
  await plant({
    "memory/castle/x/101/memory.usage_in_bytes": "1000\n",
    "memory/castle/x/101/memory.stat": "inactive_file 1\ntotal_inactive_file 300\n",
    "cpuacct/castle/x/101/cpuacct.usage": "2500000000\n",
    "pids/castle/x/101/cgroup.procs": "7\n",
    "pids/castle/x/101/init/cgroup.procs": "8\n9\n",
  });
  expect(await readMemoryUsage("x", root)).toEqual([{ vmid: 101, memory: 700 }]);
  expect(await readUsage("/castle/x/101", root)).toEqual({ memory: 700, processorTime: 2.5 });
  expect(await cgroupProcesses("/castle/x", root)).toEqual([7, 8, 9]);
});

test("cgroup v2: memory and CPU usage are read from the unified hierarchy", async () => {
  await plant({
    "castle/x/101/memory.current": "5000\n",
    "castle/x/101/memory.stat": "anon 9\ninactive_file 1000\n",
    "castle/x/101/cpu.stat": "usage_usec 1500000\nuser_usec 1000000\n",
    "castle/x/102/memory.current": "70\n",
    "castle/x/102/memory.stat": "inactive_file 0\n",
  });
  expect(await readMemoryUsage("x", root)).toEqual([
    { vmid: 101, memory: 4000 },
    { vmid: 102, memory: 70 },
  ]);
  expect(await readUsage("/castle/x/101", root)).toEqual({ memory: 4000, processorTime: 1.5 });
});

test("a lab that does not exist has no usage and no cgroups", async () => {
  await plant({ "memory/castle/y/101/cgroup.procs": "" });
  expect(await readMemoryUsage("x", root)).toEqual([]);
  expect(await cgroupFolders("/castle/x", root)).toEqual([]);
  expect(await cgroupChildren("/castle", root)).toEqual(["y"]);
});

test.each([
  { folder: "cpu/castle", file: "cpu.shares", one: "1024", three: "3072" },
  { folder: "castle", file: "cpu.weight", one: "100", three: "300" },
])("each machine adds the weight of a cgroup to $file", async ({ folder, file, one, three }) => {
  await plant({
    [`${folder}/${file}`]: one,
    [`${folder}/x/100/init/tasks`]: "",
    [`${folder}/y/100/tasks`]: "",
    [`${folder}/y/101/tasks`]: "",
  });
  await weighSharedCgroup("/castle", root);
  expect(await readFile(join(root, folder, file), "utf8")).toBe(three);
  await rm(join(root, folder, "y"), { recursive: true });
  await weighSharedCgroup("/castle", root);
  expect(await readFile(join(root, folder, file), "utf8")).toBe(one);
  expect(await readdir(join(root, folder))).toEqual([file, "x"]);
});
