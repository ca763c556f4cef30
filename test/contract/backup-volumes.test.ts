import { randomBytes } from "node:crypto";
import { mkdir, mkdtemp, readFile, rename, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { createFolderStorage } from "../../src/clients/storage/folder.ts";
import { readBackups } from "../../src/cluster/backup/files/stored-backups.ts";
import type { KubernetesApi } from "../../src/clients/kubernetes/api.ts";
import * as podExec from "../../src/clients/kubernetes/pod-exec.ts";
import { run } from "../../src/support/run.ts";
import { Secret } from "../../src/support/secret.ts";
import { TemporaryPods } from "../../src/cluster/backup/volumes/claims/temporary-pods.ts";
import { type Hook, withHooks } from "../../src/cluster/backup/volumes/run-hooks.ts";
import { DISK_PATH } from "../../src/formats/cluster/data-disk.ts";
import { volumePath } from "../../src/manifests/platform/storage/layout.ts";
import * as mover from "../../src/cluster/volumes/mover.ts";
import {
  assertRepositoryOpens,
  ensureVolumesKey,
  listIds,
  resticEnvironment,
  type VolumeRepository,
} from "../../src/cluster/backup/volumes/repository.ts";
import { prepareRepository } from "../../src/cluster/backup/volumes/repository-upkeep.ts";
import { runRestic } from "../../src/cluster/backup/volumes/restic.ts";
import { takeSnapshot } from "../../src/cluster/backup/volumes/take-snapshot.ts";
import { writeBackup } from "../../src/cluster/backup/volumes/write-backup.ts";
import { memoryStore } from "../fixtures/memory-store.ts";
import { part } from "../fixtures/parts.ts";
import { openFolderMover } from "./backup/folder-mover.ts";
import { execLocally } from "./backup/local-exec.ts";
import { writeAs } from "../fixtures/backup-history.ts";
import { markFilled } from "../../src/cluster/backup/volumes/backup-lock.ts";
import { markRestored } from "../../src/cluster/backup/files/mark-copies.ts";
import { readAs } from "../../src/cluster/backup/files/origin.ts";
import { addLineage } from "../../src/formats/backup/origin.ts";

// Real restic and sh. A node's data disk is a folder, and the cluster has no pods or PersistentVolumes.
const restic = await part("restic");
// oxlint-disable-next-line typescript/no-unsafe-type-assertion -- only lists are requested
const api = { call: async () => ({ status: 200, body: { items: [] } }) } as unknown as KubernetesApi;
const { signal } = new AbortController();
const content = randomBytes(3_000_000);
const identity = await generateIdentity();
let root: string;
let repository: VolumeRepository;

const openLocalMover = (_: KubernetesApi, command: mover.MoverCommand) =>
  openFolderMover(root, restic, command);

beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), "castle-volumes-"));
  repository = {
    storage: createFolderStorage(join(root, "place")),
    castle: "fort",
    key: new Secret("the key"),
  };
  await mkdir(join(root, "w1/volumes/shop/db"), { recursive: true });
  await writeFile(join(root, "w1/volumes/shop/db/größe"), content);
  vi.spyOn(podExec, "openExec").mockImplementation(async (_, command) => execLocally(command, { cwd: root }));
  vi.spyOn(TemporaryPods.prototype, "provideWatcher").mockResolvedValue("watcher");
  vi.spyOn(mover, "openInMover").mockImplementation(openLocalMover);
  vi.spyOn(mover, "runInMover").mockImplementation(
    async (...call) => (await podExec.collectOutput(await openLocalMover(...call))).stdout,
  );
});
afterEach(() => rm(root, { recursive: true }));

async function backUp() {
  const recipient = await identityToRecipient(identity);
  const about = {
    cluster: "",
    authority: "",
    talos: "",
    kubernetes: "",
    etcd: { revision: "1", objects: 0 },
  };
  return writeBackup(
    {
      storage: repository.storage,
      retention: { count: 1 },
      recipient,
      ...writeAs({ cluster: "", hypervisor: "lab:fort" }),
      cluster: { api, nodes: ["w1"], openRepository: async () => repository },
      report: () => undefined,
      now: () => new Date(),
      signal,
    },
    {
      manifest: { format: 1, castle: "fort", taken: new Date().toISOString(), ...about },
      snapshot: Buffer.of(),
      configuration: { spec: "", files: new Map(), secrets: new Map([["volumes-key", repository.key]]) },
    },
  );
}

describe("volumes in a folder", { timeout: 120_000 }, () => {
  it("are restored, pass plain restic's check, expire with their backup, and can be repaired", async () => {
    const [first, second] = [await backUp(), await backUp()];
    expect(second.removed).toEqual([first.name]);
    const ids = await listIds(repository, "snapshots");
    expect(second.volumes?.held).toMatchObject(
      ids.map((snapshot) => ({ snapshot, claim: "shop/db", files: 1 })),
    );
    await assertRepositoryOpens(repository, ids);
    await run(restic, ["check", "--read-data", "--no-cache"], { env: resticEnvironment(repository) });
    const restore = (target: string) =>
      runRestic(api, {
        repository,
        node: "w1",
        signal,
        args: ["restore", `latest:${DISK_PATH}/volumes/shop`, "--no-lock", "--target", target],
      });
    await restore("out");
    expect(content.equals(await readFile(join(root, "w1/out/db/größe")))).toBe(true);

    const { stdout: pack } = await run("find", [
      join(root, "place"),
      "-type",
      "f",
      "-size",
      "+100k",
      "-print",
      "-quit",
    ]);
    await writeFile(pack, (await readFile(pack)).fill(0, 100, 200));
    await expect(restore("again")).rejects.toMatchObject({ code: "backup/damaged" });
    await run(restic, ["repair", "packs", basename(pack), "--no-cache"], {
      env: resticEnvironment(repository),
      cwd: root,
    });
    expect((await backUp()).volumes?.missing).toEqual([]);
    await restore("repaired");
  });

  it("keep their last copy while their node is off, and when they start empty on a new disk", async () => {
    const first = await backUp();
    await rename(join(root, "w1"), join(root, "lost"));
    const incomplete = await backUp();
    expect(incomplete).toMatchObject({
      removed: [first.name],
      volumes: { held: [], missing: [{ node: "w1", reason: "off" }] },
    });
    expect(JSON.stringify(await readBackups(repository.storage, "fort"))).not.toContain("off");
    await mkdir(join(root, "w1/volumes/shop/db"), { recursive: true });
    await mkdir(join(root, "w1/incoming/shop/files"), { recursive: true });
    expect(await backUp()).toMatchObject({
      removed: [incomplete.name],
      volumes: { missing: [{ claim: "shop/files" }] },
    });
    expect(await listIds(repository, "snapshots")).toHaveLength(2);

    await rm(join(root, "w1/incoming"), { recursive: true });
    // Neither the mark of a restore nor new files of the same size end the loss.
    await markFilled(api, { claim: { namespace: "shop", name: "db" }, node: "w1" }, signal);
    await writeFile(join(root, "w1/volumes/shop/db/größe"), content);
    expect((await backUp()).losses).toMatchObject([{ claim: "shop/db" }]);
    expect(await listIds(repository, "snapshots")).toHaveLength(2);
    const reader = readAs(addLineage({ cluster: "", hypervisor: "lab:fort" }));
    await markRestored(repository, reader, first.volumes?.held ?? []);
    expect((await backUp()).losses).toEqual([]);
    expect(await listIds(repository, "snapshots")).toHaveLength(1);
  });

  it("give their key back to a store that lacks it, which never gets a wrong one", async () => {
    await backUp();
    const store = memoryStore();
    const ensureKey = (user: string) => ensureVolumesKey(store, repository, new Secret(user));
    await expect(ensureKey(await generateIdentity())).rejects.toMatchObject({ code: "backup/key" });
    await ensureKey(identity);
    expect((await store.get("volumes-key"))?.reveal()).toBe("the key");
  });

  it("survive an interrupted init, and refuse a wrong key or a lost config", async () => {
    await repository.storage.write(`fort.volumes/keys/${"a".repeat(64)}`, Buffer.from("{}"));
    await backUp();
    repository = { ...repository, key: new Secret("another") };
    await expect(assertRepositoryOpens(repository, [])).rejects.toMatchObject({ code: "backup/key" });
    await expect(backUp()).rejects.toMatchObject({ code: "backup/key" });
    await repository.storage.remove("fort.volumes/config");
    await expect(backUp()).rejects.toMatchObject({ code: "backup/damaged" });
    expect(await listIds(repository, "keys")).toHaveLength(1);
    expect(await readBackups(repository.storage, "fort")).toHaveLength(1);
  });
});

const readLog = () => readFile(join(root, "log"), "utf8");

describe("a hook", () => {
  const hook: Hook = {
    namespace: "shop",
    pod: "db-0",
    container: "db",
    before: "echo freeze >log",
    after: "echo noise; echo noise >&2; echo thaw >>log",
    timeout: "60",
    claims: [],
  };

  it("runs around the work", async () => {
    expect(await withHooks(api, { hooks: [hook], signal }, readLog)).toBe("freeze\n");
    expect(await readLog()).toBe("freeze\nthaw\n");
  });

  it.each([
    [{ before: "echo denied >&2; exit 7" }, "backup-before of pod shop/db-0 failed with exit code 7: denied"],
    [{ before: "sleep 60", timeout: "2" }, "did not finish in 2 s"],
    [{ after: "echo thaw >>log; false" }, "backup-after of pod shop/db-0 failed with exit code 1"],
  ])("reports %o and still thaws", async (change, message) => {
    await expect(withHooks(api, { hooks: [{ ...hook, ...change }], signal }, readLog)).rejects.toThrow(
      message,
    );
    expect(await readLog()).toContain("thaw");
  });

  it("thaws when the connection is lost, and the work does not count", async () => {
    const lost = new AbortController();
    await expect(
      withHooks(api, { hooks: [hook], signal: lost.signal }, async () => lost.abort()),
    ).rejects.toThrow("did not finish");
    expect(await readLog()).toBe("freeze\nthaw\n");
  });
});

it("announces a very large first copy while it can still be interrupted", async () => {
  await run("truncate", ["-s", "101G", join(root, "w1/volumes/shop/db/movies")]);
  const interruption = new AbortController();
  const report = vi.fn(() => interruption.abort());
  const session = {
    api,
    repository,
    writer: "lineage",
    disks: [],
    signal: interruption.signal,
  };
  await prepareRepository(session, "w1");
  const options = {
    backup: "first",
    unreachable: [],
    leftovers: [],
    skips: () => false,
    onProgress: () => undefined,
  };
  const claim = { namespace: "shop", name: "db" };
  await Promise.allSettled([
    takeSnapshot({ ...session, ...options, report }, { claim, node: "w1", isFirst: true }, [
      volumePath(claim),
    ]),
  ]);
  expect(report.mock.calls).toMatchObject([
    [{ message: expect.stringContaining("shop/db copies more than 100 GiB") }],
  ]);
  expect(await listIds(repository, "snapshots")).toEqual([]);
}, 120_000);
