import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdir, mkdtemp, readFile, rm, rmdir, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { onTestFinished, vi } from "vitest";
import type { KubernetesApi } from "../../../src/clients/kubernetes/api.ts";
import { collectOutput } from "../../../src/clients/kubernetes/pod-exec.ts";
import type { HeldVolume } from "../../../src/formats/backup/contents.ts";
import { createFolderStorage } from "../../../src/clients/storage/folder.ts";
import { TemporaryPods } from "../../../src/cluster/backup/volumes/claims/temporary-pods.ts";
import { findDiskFolders } from "../../../src/cluster/backup/volumes/disk-folders.ts";
import {
  type LiveVolume,
  openMomentRun,
} from "../../../src/cluster/backup/volumes/point-in-time/live-volume.ts";
import { readMoment } from "../../../src/cluster/backup/volumes/point-in-time/read-moment.ts";
import { prepareRepository } from "../../../src/cluster/backup/volumes/repository-upkeep.ts";
import { resticEnvironment } from "../../../src/cluster/backup/volumes/repository.ts";
import * as mover from "../../../src/cluster/volumes/mover.ts";
import { run } from "../../../src/support/run.ts";
import { Secret } from "../../../src/support/secret.ts";
import { openFolderMover } from "./folder-mover.ts";

/** A new cgroup v2 below that of this process. */
async function createCgroup(name: string): Promise<string> {
  const top = /^\S+ (\S+) cgroup2 /m.exec(await readFile("/proc/mounts", "utf8"))?.[1] ?? "";
  const own = /^0::(.*)/m.exec(await readFile("/proc/self/cgroup", "utf8"))?.[1] ?? "";
  await mkdir(join(top, own, name, "kubepods"), { recursive: true });
  return join(top, own, name);
}

interface PodOptions {
  readonly annotations?: Record<string, string>;
  readonly container?: object;
  /** Another node has no claims, but the same cgroups. */
  readonly node?: string;
}

/** The node w1 on this machine: the real watcher, restic, and cgroup freezer. Its pods are processes. Needs root. */
export async function openMomentNode(restic: string) {
  const root = await mkdtemp(join(tmpdir(), "castle-moment-"));
  const cgroup = await createCgroup(basename(root));
  await symlink(cgroup, join(root, "cgroup"));
  const claims = join(root, "w1/volumes/shop");
  await mkdir(claims, { recursive: true });
  const [objects, children] = [new Array<object>(), new Map<string, ChildProcess>()];
  const cleanups: (() => Promise<unknown>)[] = [];
  const call = async ({ path }: { path: string }) => ({
    status: 200,
    body: { items: path.startsWith("/api/v1/pods") ? objects : [] },
  });
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- only lists are requested
  const api = { call } as unknown as KubernetesApi;
  const open = (_: KubernetesApi, command: mover.MoverCommand) => openFolderMover(root, restic, command);
  vi.spyOn(mover, "openInMover").mockImplementation(open);
  vi.spyOn(mover, "runInMover").mockImplementation(
    async (...args) => (await collectOutput(await open(...args))).stdout,
  );
  const { signal } = new AbortController();
  const pods = new TemporaryPods({ api, signal }, "backup");
  vi.spyOn(pods, "provideWatcher").mockResolvedValue("watcher");
  vi.spyOn(pods, "provideMover").mockResolvedValue("mover");
  const repository = {
    storage: createFolderStorage(join(root, "place")),
    castle: "fort",
    key: new Secret("key"),
  };
  const session = {
    api,
    repository,
    signal,
    backup: "one",
    unreachable: [],
    leftovers: [],
    onProgress: () => undefined,
    report: () => undefined,
    skips: () => false,
    disks: [{ node: "w1", disk: "d1", restored: [], filled: new Map<string, number>() }],
    writer: "lineage",
  };
  const runRestic = (...args: string[]) =>
    run(restic, [...args, "--no-cache"], { env: resticEnvironment(repository) });
  const locateGroup = (pod: string) => join(cgroup, "kubepods", `pod${pod}`);
  onTestFinished(async () => {
    for (const [pod, child] of children) {
      if (child.kill("SIGKILL")) await once(child, "exit");
      await rmdir(locateGroup(pod));
    }
    await rmdir(join(cgroup, "kubepods"));
    await vi.waitFor(() => rmdir(cgroup), 10_000);
    for (const cleanup of cleanups) await vi.waitFor(cleanup, 10_000);
    await rm(root, { recursive: true });
  });
  return {
    root,
    claims,
    cgroup,
    pods,
    repository,
    runRestic,
    isFrozen: async (pod: string) =>
      (await readFile(join(locateGroup(pod), "cgroup.freeze"), "utf8")) === "1\n",

    /** Puts the claims on a file system that can clone. */
    async useXfs(size: string) {
      await run("truncate", ["-s", size, join(root, "xfs")]);
      await run("mkfs.xfs", ["-q", join(root, "xfs")]);
      await run("mount", ["-o", "loop", join(root, "xfs"), claims]);
      cleanups.push(() => run("umount", [claims]));
    },

    /** Runs JavaScript in the folder of the claims, and waits for its first output. @param used undefined: it is no pod */
    async start(name: string, code: string, used: readonly string[] | undefined, options: PodOptions = {}) {
      const child = spawn(process.execPath, ["-e", code], {
        cwd: claims,
        stdio: ["ignore", "pipe", "inherit"],
      });
      await mkdir(locateGroup(name));
      children.set(name, child);
      await writeFile(join(locateGroup(name), "cgroup.procs"), String(child.pid));
      await once(child.stdout, "data");
      if (used === undefined) return;
      await mkdir(join(root, options.node ?? "w1"), { recursive: true });
      objects.push({
        metadata: { namespace: "shop", name, uid: name, annotations: options.annotations },
        spec: {
          nodeName: options.node ?? "w1",
          containers: [{ volumeMounts: used.map((claim) => ({ name: claim })), ...options.container }],
          volumes: used.map((claimName) => ({ name: claimName, persistentVolumeClaim: { claimName } })),
        },
      });
    },

    /** Backs up all claims as one group. @param adapt replaces parts of a volume */
    async backUp(adapt: (volume: LiveVolume) => Partial<LiveVolume> = () => ({}), isStopped = false) {
      await prepareRepository(session, "w1");
      const { volumes } = await findDiskFolders(session);
      return readMoment(
        openMomentRun(session, pods),
        volumes.map((volume) => ({ ...volume, ...adapt(volume) })),
        isStopped,
      );
    },

    /** @returns the folder that has the claims */
    async restore(held: readonly HeldVolume[]) {
      const target = await mkdtemp(join(root, "restored-"));
      for (const { snapshot } of held)
        await runRestic("restore", `${snapshot}:${claims}`, "--target", target, "--verify");
      return target;
    },
  };
}
