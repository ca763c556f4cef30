import { copyFile, readdir, readFile, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { beforeEach, describe, expect, it } from "vitest";
import { markRestored } from "../../src/cluster/backup/files/mark-copies.ts";
import { readAs } from "../../src/cluster/backup/files/origin.ts";
import { documents } from "../../src/cli/documents.ts";
import * as secretStore from "../../src/cluster/secrets/secret-store.ts";
import { loadCastle } from "../../src/cluster/config/spec-file.ts";
import { createCopyReader } from "../../src/cluster/backup/restore/backup-copies.ts";
import { originFileName, volumesFileName } from "../../src/formats/backup/file-name.ts";
import { run } from "../../src/support/run.ts";
import { listIds, resticEnvironment } from "../../src/cluster/backup/volumes/repository.ts";
import { recordHost } from "../../src/cluster/backup/volumes/restic-locks.ts";
import { fakeTerminal } from "../fixtures/cli-context.ts";
import { canRunLab } from "../fixtures/parts.ts";
import {
  backUp,
  command,
  fill,
  identity,
  inPlace,
  listSnapshots,
  repository,
  restic,
  root,
  runRestic,
  setUp,
  snapshotOf,
  succeed,
  warnings,
  writer,
} from "./backup/folder-cluster.ts";

beforeEach(setUp);

const list = async () => documents.CastleBackups.parse(JSON.parse(await succeed("backup list -o json")));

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
    await succeed("backup prune --keep 1");
    // As `castle volumes restore --from` opens it.
    const env = { HOME: root, CASTLE_AGE_IDENTITY: identity };
    const context = await loadCastle(
      fakeTerminal({ cwd: root, env, now: () => new Date() }).context,
      "castle.yaml",
    );
    const opened = await createCopyReader(context, { store: secretStore.openSecretStore(context) })(
      full.name,
    );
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

  it("keeps that snapshot until the data is back", async () => {
    await fill("photos", 20);
    const full = await backUp({});
    await fill("photos", 2);
    await backUp({});
    await succeed("backup prune --keep 1");
    expect(await list()).toMatchObject({ backups: [{}], kept: [{ snapshot: snapshotOf(full) }] });
    await fill("photos", 19);
    const back = await backUp();
    expect([back.losses, await listSnapshots()]).toEqual([[], [snapshotOf(back)]]);
  });

  it("keeps the snapshot from before a wipe, although as many files are there again", async () => {
    await fill("photos", 20);
    const full = await backUp();
    await fill("photos", 0);
    await fill("photos", 20);
    await backUp();
    const last = await backUp();
    expect(last.losses).toMatchObject([{ message: expect.stringContaining("is on a new or wiped volume") }]);
    expect(new Set(await listSnapshots())).toEqual(new Set([snapshotOf(full), snapshotOf(last)]));
    await succeed("backup prune --release photos --yes");
    const next = await backUp();
    expect([next.losses, await listSnapshots()]).toEqual([[], [snapshotOf(next)]]);
  });

  it("lists that snapshot after a prune of backups that have no sidecars", async () => {
    await fill("photos", 20);
    const full = await backUp({});
    await fill("photos", 0);
    const last = await backUp({});
    for (const { name } of [full, last])
      for (const file of [originFileName(name), volumesFileName(name)]) await repository.storage.remove(file);
    await succeed("backup prune --keep 1");
    expect(await list()).toMatchObject({ backups: [{}], kept: [{ snapshot: snapshotOf(full) }] });
  });

  it("reports no loss after the owner has restored an older snapshot, or released a recent one", async () => {
    await fill("photos", 2);
    const small = (await backUp({})).volumes?.held ?? [];
    await fill("photos", 20);
    await backUp({});
    await fill("photos", 2);
    await markRestored(repository, readAs(writer), small);
    expect((await backUp({})).losses).toEqual([]);
    await fill("photos", 0);
    expect((await backUp({})).losses).toHaveLength(1);
    expect(await succeed("backup prune --release photos --yes")).toContain("stays as long as");
    expect(await list()).toMatchObject({ kept: [], losses: [] });
    expect(await listSnapshots()).toHaveLength(4);
  });

  it("keeps a pinned backup", async () => {
    await fill("photos", 1);
    const { name } = await backUp();
    expect((await command("backup pin other")).stderr).toContain("no backup of cluster fort named other");
    await succeed("backup pin newest");
    expect((await backUp()).removed).toEqual([]);
    expect((await list()).backups[1]).toMatchObject({
      name,
      pinned: true,
      origin: { cluster: writer.cluster, hypervisor: writer.hypervisor },
      lineage: writer.lineage,
      counter: 1,
    });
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

async function leaveLock(host: string, owners: readonly (typeof writer)[]) {
  await fill("photos", 1);
  await backUp();
  for (const owner of owners) await recordHost({ repository, writer: owner.lineage }, host);
  const script = `hostname $1; $0 backup --no-cache --stdin-from-command -- sh -c 'kill -9 $PPID' || true`;
  await run("unshare", ["--uts", "sh", "-ec", script, restic, host], {
    env: resticEnvironment(repository),
  });
  expect(await listIds(repository, "locks")).toHaveLength(1);
}

describe.skipIf(!canRunLab)("the lock of a mover", { timeout: 180_000 }, () => {
  const copy = { ...writer, lineage: "copy" };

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
    await recordHost({ repository, writer: writer.lineage }, "running");
    expect((await command("backup prune")).stderr).toContain("is in use");
    const folder = inPlace("fort.volumes/writers");
    for (const name of await readdir(folder)) if (name.endsWith(".running")) await rm(join(folder, name));
    await succeed("backup prune");
    expect(await listIds(repository, "locks")).toEqual([]);
  });
});
