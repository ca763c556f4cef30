import { randomBytes } from "node:crypto";
import { copyFile, mkdir, mkdtemp, readdir, readFile, rename, rm, statfs, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { noteRestore } from "../../src/backup/copies.ts";
import { createFolderStorage } from "../../src/backup/storage/folder.ts";
import { documents } from "../../src/cli/documents.ts";
import * as programs from "../../src/context/programs.ts";
import * as secretStore from "../../src/context/secret-store.ts";
import { loadCastle } from "../../src/context/spec-file.ts";
import type { StepEvent } from "../../src/journal/step.ts";
import type { KubernetesApi } from "../../src/kubernetes/api.ts";
import * as podExec from "../../src/kubernetes/pod-exec.ts";
import { createCopyReader } from "../../src/operations/change/backup-copies.ts";
import { run } from "../../src/support/run.ts";
import { Secret } from "../../src/support/secret.ts";
import * as clusterIdentity from "../../src/talos/cluster-identity.ts";
import * as mover from "../../src/volumes/mover.ts";
import { listIds, resticEnvironment, type VolumeRepository } from "../../src/volumes/repository.ts";
import { recordHost } from "../../src/volumes/restic-locks.ts";
import { type WrittenBackup, writeBackup } from "../../src/volumes/write-backup.ts";
import { castle, fakeTerminal } from "../fixtures/cli-context.ts";
import { memoryStore } from "../fixtures/memory-store.ts";
import { canRunLab, part } from "../fixtures/parts.ts";
import { checkOutCommit } from "../fixtures/released-castle.ts";
import { openFolderMover } from "./backup/folder-mover.ts";

// Real restic, sh and commands. The data disk of the node w1 is a folder.
const restic = await part("restic");
// oxlint-disable-next-line typescript/no-unsafe-type-assertion -- only lists are requested
const api = { call: async () => ({ status: 200, body: { items: [] } }) } as unknown as KubernetesApi;
const { signal } = new AbortController();
const identity = await generateIdentity();
const writer = { cluster: "id", hypervisor: "lab:fort" };
const SPEC = "castle: fort\nhypervisor: lab\n";
const key = new Secret("the key");
let root: string;
let repository: VolumeRepository;
let warnings: string[];

const openLocalMover = (_: KubernetesApi, command: mover.MoverCommand) =>
  openFolderMover(root, restic, command);

beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), "castle-retention-"));
  repository = { storage: createFolderStorage(join(root, "fort.backups")), castle: "fort", key };
  warnings = [];
  await writeFile(join(root, "castle.yaml"), SPEC);
  const store = memoryStore();
  await store.put({ "talos-secrets": new Secret("bundle"), "volumes-key": key });
  vi.spyOn(secretStore, "openSecretStore").mockReturnValue(store);
  vi.spyOn(clusterIdentity, "clusterIdentity").mockReturnValue({ id: writer.cluster, authority: "" });
  vi.spyOn(programs, "findRestic").mockResolvedValue(restic);
  vi.spyOn(mover, "openInMover").mockImplementation(openLocalMover);
  vi.spyOn(mover, "runInMover").mockImplementation(
    async (...call) => (await podExec.collectOutput(await openLocalMover(...call))).stdout,
  );
  vi.spyOn(mover, "listMovers").mockResolvedValue([{ node: "w1", pod: "mover-now", ready: true }]);
});
afterEach(() => rm(root, { recursive: true }));

const inPlace = (name: string) => join(root, "fort.backups", name);
const report = (event: StepEvent) => void (event.type === "warning" && warnings.push(event.message));
const listSnapshots = () => listIds(repository, "snapshots");
const snapshotOf = ({ volumes }: WrittenBackup, name = "photos") =>
  volumes?.held.find(({ claim }) => claim === `home/${name}`)?.snapshot ?? "";
const runRestic = (...args: string[]) =>
  run(restic, [...args, "--no-cache"], { env: resticEnvironment(repository) });

/** Replaces the claim's files with new ones. */
async function fill(name: string, files: number, bytes = 10_000) {
  const folder = join(root, "w1/volumes/home", name);
  await rm(folder, { recursive: true, force: true });
  await mkdir(folder, { recursive: true });
  for (let index = 0; index < files; index++) await writeFile(join(folder, `${index}`), randomBytes(bytes));
}

/** As the schedule does it, without an identity. */
async function backUp(retention: { count?: number } = { count: 1 }) {
  const about = { authority: "", talos: "", kubernetes: "", etcd: { revision: "1", objects: 0 } };
  const recipient = await identityToRecipient(identity);
  const cluster = { api, nodes: ["w1"], repository };
  return writeBackup(
    { ...repository, ...writer, retention, recipient, cluster, report, now: () => new Date(), signal },
    {
      manifest: { format: 1, castle: "fort", cluster: "id", taken: new Date().toISOString(), ...about },
      snapshot: Buffer.of(),
      configuration: { spec: SPEC, files: new Map(), secrets: new Map([["volumes-key", key]]) },
    },
  );
}

function command(line: string) {
  const env = { HOME: root, CASTLE_AGE_IDENTITY: identity };
  return castle({ cwd: root, env, now: () => new Date() }, ...line.split(" "));
}

async function succeed(line: string): Promise<string> {
  const { exit, stdout, stderr } = await command(line);
  expect({ exit: exit ?? 0, stderr }).toMatchObject({ exit: 0 });
  return stdout;
}

const list = async () => documents.CastleBackups.parse(JSON.parse(await succeed("backup list -o json")));

/** Runs the retention and the search for unused snapshots of 0.4.0. */
async function expireAsReleased(): Promise<readonly string[]> {
  const source = join(await checkOutCommit("de5d05f8", root), "src");
  const { readBackups, removeBackup } = await import(join(source, "backup/stored-backups.ts"));
  const { planRetention } = await import(join(source, "backup/retention.ts"));
  const { storage } = repository;
  const { removed } = planRetention(await readBackups(storage, "fort"), writer, { count: 1 }, new Date());
  for (const name of removed) await removeBackup(storage, name);
  vi.doMock(join(source, "volumes/restic.ts"), () => ({
    runRestic: async () => [JSON.parse((await runRestic("snapshots", "--json")).stdout)],
  }));
  const { findUnusedSnapshots } = await import(join(source, "volumes/repository-upkeep.ts"));
  return findUnusedSnapshots({ api, repository, signal }, "w1", writer, new Date(2100, 0));
}

describe("retention", { timeout: 180_000 }, () => {
  it("keeps only the last full snapshot of an emptied claim, until the owner releases it", async () => {
    await Promise.all([fill("photos", 20), fill("notes", 1)]);
    const photo = await readFile(join(root, "w1/volumes/home/photos/7"));
    const full = await backUp();
    await fill("photos", 2, 10);
    expect(await backUp()).toMatchObject({ removed: [full.name], losses: [{ claim: "home/photos" }] });
    expect(warnings[0]).toMatch(/home\/photos has lost most of its data: .* 2 files .* 20 files/);
    const last = await backUp();
    expect(last.losses[0]?.hint).toContain(
      `castle volumes restore home/photos --from ${full.name} (this replaces`,
    );
    const own = [snapshotOf(last), snapshotOf(last, "notes")];
    expect(new Set(await listSnapshots())).toEqual(new Set([snapshotOf(full), ...own]));
    expect(await list()).toMatchObject({ backups: [{}], kept: [{ backup: full.name }], losses: [{}] });
    expect(await succeed("backup list")).toMatch(/home\/photos +fort-.* 20 files/);
    expect(await expireAsReleased()).toEqual([]);
    await succeed("backup prune --keep 1");
    // As `castle volumes restore --from` opens it.
    const env = { HOME: root, CASTLE_AGE_IDENTITY: identity };
    const context = await loadCastle(
      fakeTerminal({ cwd: root, env, now: () => new Date() }).context,
      "castle.yaml",
    );
    const opened = await createCopyReader(context, secretStore.openSecretStore(context))(full.name);
    expect(opened?.copies).toMatchObject([{ claim: "home/photos", snapshot: snapshotOf(full) }]);
    await runRestic("restore", `${snapshotOf(full)}:${root}/w1/volumes/home`, "--target", join(root, "out"));
    expect(await readFile(join(root, "out/photos/7"))).toEqual(photo);

    expect((await command("backup prune --release notes")).stderr).toContain("only of home/photos");
    expect((await command("backup prune --release photos")).stderr).toMatch(/give up 20 files.*\n.*--yes/);
    await succeed("backup prune --release photos --dry-run");
    expect(await listSnapshots()).toHaveLength(3);
    const pruned = JSON.parse(await succeed("backup prune --release photos --yes -o json"));
    expect(documents.BackupsPruned.parse(pruned)).toMatchObject({ kept: [], released: [{}], snapshots: 1 });
    expect((await backUp()).losses).toEqual([]);
  });

  it("keeps that snapshot if an earlier release deletes its backup, until the data is back", async () => {
    await fill("photos", 20);
    const full = await backUp({});
    await fill("photos", 0);
    await backUp({});
    expect(await expireAsReleased()).toEqual([]);
    expect(await list()).toMatchObject({ backups: [{}], kept: [{ snapshot: snapshotOf(full) }] });
    await fill("photos", 19);
    const back = await backUp();
    expect([back.losses, await listSnapshots()]).toEqual([[], [snapshotOf(back)]]);
  });

  it("reports no loss after the owner has restored an older snapshot, or released a recent one", async () => {
    await fill("photos", 2);
    const small = (await backUp({})).volumes?.held ?? [];
    await fill("photos", 20);
    await backUp({});
    await fill("photos", 2);
    await noteRestore(repository, writer.hypervisor, small);
    expect((await backUp({})).losses).toEqual([]);
    expect((await list()).kept).toMatchObject([{ files: 20 }]);
    await fill("photos", 0);
    expect((await backUp({})).losses).toHaveLength(1);
    expect(await succeed("backup prune --release photos --yes")).toContain("stays as long as");
    expect(await list()).toMatchObject({ kept: [], losses: [] });
    expect(await listSnapshots()).toHaveLength(4);
  });

  it("keeps a pinned backup, also in an earlier release", async () => {
    await fill("photos", 1);
    const { name } = await backUp();
    expect((await command("backup pin other")).stderr).toContain("no backup of cluster fort named other");
    await succeed("backup pin newest");
    expect((await backUp()).removed).toEqual([]);
    await expireAsReleased();
    expect((await list()).backups[1]).toMatchObject({ name, pinned: true, origin: writer });
    await succeed(`backup unpin ${name}`);
    expect((await backUp()).removed).toContain(name);
  });

  it.each([
    ["renamed", [""], rename],
    ["renamed with its lists", ["", ".volumes.json", ".origin.json"], rename],
    ["copied", [""], copyFile],
  ])("keeps the snapshots of a backup that was %s", async (_, suffixes, move) => {
    await fill("photos", 1);
    const first = await backUp();
    const kept = inPlace("before-migration.castle-backup.age");
    for (const suffix of suffixes) await move(inPlace(first.name + suffix), kept + suffix);
    await backUp();
    const last = await backUp();
    expect(await listSnapshots()).toContain(snapshotOf(first));
    await succeed("backup prune --keep 1 --yes");
    expect(new Set(await listSnapshots())).toEqual(new Set([first, last].map((one) => snapshotOf(one))));
    for (const suffix of suffixes) await rm(kept + suffix);
    await succeed("backup prune --yes");
    expect(await listSnapshots()).toEqual([snapshotOf(last)]);
  });

  it("does not call a claim backed up whose snapshot is gone", async () => {
    await fill("photos", 1);
    await backUp();
    await rm(inPlace("fort.volumes"), { recursive: true });
    expect(await succeed("backup list")).toMatch(/1 missing from the repository\n.*\n.*missing home\/photos/);
  });
});

async function mountSmall() {
  const folder = await mkdtemp(join(tmpdir(), "castle-full-"));
  await run("mount", ["-t", "tmpfs", "-o", "size=8m", "tmpfs", folder]);
  onTestFinished(() => run("umount", [folder]).then(() => rm(folder, { recursive: true })));
  repository = { ...repository, storage: createFolderStorage(folder) };
  const fillUp = () =>
    writeFile(join(folder, randomBytes(4).toString("hex")), Buffer.alloc(9e6)).catch(() => undefined);
  const readFree = () => statfs(folder).then(({ bavail, bsize }) => bavail * bsize);
  return { folder, fillUp, readFree };
}

describe.skipIf(!canRunLab)("a full location", { timeout: 180_000 }, () => {
  it("is freed without a cluster, and keeps the last full copy", async () => {
    const { folder, fillUp, readFree } = await mountSmall();
    await fill("photos", 20);
    await fill("films", 1, 2e6);
    const full = await backUp({});
    await fill("photos", 0);
    for (const _ of [1, 2]) await fill("films", 1, 2e6).then(() => backUp({}));
    await fill("films", 1, 3e6);
    const hint = expect.stringContaining("castle backup prune");
    await expect(backUp()).rejects.toMatchObject({ code: "backup/place", hint });
    await fillUp();
    await expect(backUp()).rejects.toMatchObject({ code: "backup/place", hint });
    expect(await readFree()).toBe(0);
    await succeed(`backup prune --to ${folder}`);
    await fillUp();
    expect((await command(`backup prune --to ${folder}`)).stderr).toMatch(/too little room.*\n.*--keep N/);
    await succeed(`backup prune --to ${folder} --keep 1`);
    expect(await readFree()).toBeGreaterThan(3.9e6);
    expect((await backUp()).volumes?.missing).toEqual([]);
    expect(await listSnapshots()).toContain(snapshotOf(full));
    await runRestic("check", "--read-data");
  });

  it("says so if unused data is mixed with data that it has no room to copy", async () => {
    const { folder, fillUp } = await mountSmall();
    await fill("photos", 60, 1e5);
    await backUp({});
    const photos = join(root, "w1/volumes/home/photos");
    for (const name of (await readdir(photos)).slice(40)) await rm(join(photos, name));
    await backUp({});
    await succeed(`backup prune --to ${folder} --release home/photos --yes`);
    await fillUp();
    const { exit = 0, stderr } = await command(`backup prune --to ${folder} --keep 1`);
    expect([exit, stderr]).toEqual([
      0,
      expect.stringMatching(/too little room for restic to delete [\d.]+ MiB/),
    ]);
  });

  it("is freed if there is no room for a second index", async () => {
    const { folder, fillUp, readFree } = await mountSmall();
    for (const _ of [1, 2]) await fill("photos", 3_000, 500).then(() => backUp({}));
    await fillUp();
    const { exit = 0, stderr } = await command(`backup prune --to ${folder} --keep 1`);
    expect([exit, stderr]).toEqual([0, expect.stringContaining("no room for a second index")]);
    expect(await readFree()).toBeGreaterThan(1.5e6);
    await runRestic("check", "--read-data");
  });
});

describe.skipIf(!canRunLab)("the lock of a mover", { timeout: 180_000 }, () => {
  const copy = { ...writer, hypervisor: "proxmox:drill" };
  async function leaveLock(host: string, owners: readonly (typeof writer)[]) {
    await fill("photos", 1);
    await backUp();
    for (const owner of owners) await recordHost({ repository, writer: owner }, host);
    const script = `hostname $1; $0 backup --no-cache --stdin-from-command -- sh -c 'kill -9 $PPID' || true`;
    await run("unshare", ["--uts", "sh", "-ec", script, restic, host], {
      env: resticEnvironment(repository),
    });
    expect(await listIds(repository, "locks")).toHaveLength(1);
  }

  it.each([
    ["this cluster's, and was replaced", [writer], 0],
    ["a restored copy's", [copy], 1],
    ["known to both", [writer, copy], 1],
    ["unknown", [], 1],
  ])("that is %s", async (_, owners, locks) => {
    await leaveLock("mover-x7k2p", owners);
    await backUp();
    expect(await listIds(repository, "locks")).toHaveLength(locks);
    expect(await listSnapshots()).toHaveLength(1 + locks);
  });

  it("is removed by prune only if no backup of its cluster may be running", async () => {
    await leaveLock("mover-now", [writer]);
    await recordHost({ repository, writer }, "running");
    expect((await command("backup prune")).stderr).toContain("is in use");
    const folder = inPlace("fort.volumes/writers");
    for (const name of await readdir(folder)) if (name.endsWith(".running")) await rm(join(folder, name));
    await succeed("backup prune");
    expect(await listIds(repository, "locks")).toEqual([]);
  });
});
