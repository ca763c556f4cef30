import { describe, expect, it } from "vitest";
import { OWN_ORIGIN, openCheckout } from "../../../test/fixtures/checked-out-cluster.ts";
import { readBackups, readFileless } from "../../cluster/backup/files/stored-backups.ts";
import { recordHost } from "../../cluster/backup/volumes/restic-locks.ts";
import { openBackupStorage } from "../../cluster/backup/open-storage.ts";
import { Secret } from "../../support/secret.ts";
import { pruneBackups, type PruneOptions } from "./prune-backups.ts";
import { deriveLineage } from "../../formats/backup/origin.ts";
import { known } from "../../spec/known.ts";

const PHOTOS = "home/photos";

async function open(spec = "backup: { keep: 1 }") {
  const { context, addBackup, seal } = await openCheckout(spec);
  const storage = openBackupStorage(context);
  /** A dry run by default. The user declines if `yes` is false. */
  const prune = ({ yes = true, ...options }: Partial<PruneOptions> = {}) =>
    pruneBackups(context, { yes, dryRun: true, ...options }, async (what) => {
      if (!yes) throw new Error(`declined to ${what}`);
    });
  return { storage, addBackup, seal, prune };
}

describe("a prune", () => {
  it("deletes only the cluster's own expired backups, without a question, and not in a dry run", async () => {
    const { storage, addBackup, seal, prune } = await open();
    const others = [
      await addBackup(2, { origin: { ...OWN_ORIGIN, cluster: "other-id" } }),
      await addBackup(1, { origin: { ...OWN_ORIGIN, hypervisor: "proxmox:pve" } }),
    ];
    const [expired, newest] = [await addBackup(3), await addBackup(4)];
    await seal(newest);
    const list = async () => (await readBackups(storage, "fort")).map(({ name }) => name);
    await prune();
    expect(await list()).toEqual([newest, expired, ...others]);
    await prune({ dryRun: false, yes: false });
    expect(await list()).toEqual([newest, ...others]);
  });

  it("deletes nothing if the newest backup is damaged, and then keeps the intact one too", async () => {
    const { storage, addBackup, seal, prune } = await open();
    const [expired, intact, damaged] = [await addBackup(1), await addBackup(2), await addBackup(3)];
    for (const name of [intact, damaged]) await seal(name);
    await storage.write(damaged, known(await storage.read(damaged)).subarray(0, -1));
    await expect(prune({ dryRun: false })).rejects.toMatchObject({ code: "backup/damaged" });
    expect(await readBackups(storage, "fort")).toMatchObject([{ failure: { claims: [] } }, {}, {}]);
    expect((await prune({ dryRun: false })).plan.removed).toEqual([expired]);
  });

  it("deletes the list of a backup whose file is gone after a question, unless it is another cluster's", async () => {
    const { storage, addBackup, prune } = await open("");
    const foreign = await addBackup(1, { origin: { ...OWN_ORIGIN, cluster: "other-id" } });
    for (const name of [foreign, await addBackup(2)]) await storage.remove(name);
    await addBackup(3);
    await expect(prune({ dryRun: false, yes: false })).rejects.toThrow("declined to delete the volumes");
    expect(await readFileless(storage, "fort")).toHaveLength(2);
    await prune({ dryRun: false });
    expect(await readFileless(storage, "fort")).toMatchObject([{ name: foreign }]);
  });

  it("keeps the list that a running backup has written before its file", async () => {
    const { storage, addBackup, prune } = await open();
    const [old, , running] = [await addBackup(1), await addBackup(2), await addBackup(3)];
    for (const name of [old, running]) await storage.remove(name);
    expect((await prune()).deleted).toEqual([running, old]);
    const repository = { storage, castle: "fort", key: new Secret("key") };
    await recordHost({ repository, writer: deriveLineage(OWN_ORIGIN) }, "running");
    expect((await prune()).deleted).toEqual([old]);
  });

  it("keeps the list of a backup that may only have been renamed", async () => {
    const { storage, addBackup, prune } = await open();
    await storage.remove(await addBackup(1, { claims: { [PHOTOS]: 20 } }));
    await storage.write("before-the-move.castle-backup.age", Buffer.from("cannot be opened"));
    await addBackup(2, { claims: { [PHOTOS]: 20 } });
    expect((await prune()).deleted).toEqual([]);
  });
});

describe("--release", () => {
  it("gives up the last full snapshot of only the named claim", async () => {
    const { addBackup, prune } = await open();
    await addBackup(1, { claims: { [PHOTOS]: 20, "home/notes": 30 } });
    await addBackup(2, { claims: { [PHOTOS]: 0, "home/notes": 0 } });
    expect((await prune()).plan.expired).toEqual([]);
    const { plan, released } = await prune({ release: "photos" });
    expect(released).toMatchObject([{ claim: PHOTOS, files: 20 }]);
    expect(plan.expired).toEqual([released[0]?.snapshot]);
    expect(plan.kept).toMatchObject([{ claim: "home/notes", files: 30 }]);
  });

  it("also gives up the smaller snapshots that would take its place", async () => {
    const { addBackup, prune } = await open();
    for (const [index, files] of [40, 30, 25, 0].entries())
      await addBackup(index + 1, { claims: { [PHOTOS]: files } });
    const { plan } = await prune({ release: PHOTOS });
    expect([plan.kept, plan.expired.length]).toEqual([[], 3]);
  });

  it.each([
    ["photos", "command/usage", "Several claims are named photos"],
    ["hotos", "volume/not-found", "only of"],
  ])("%s is refused with %s", async (release, code, message) => {
    const { addBackup, prune } = await open();
    await addBackup(1, { claims: { [PHOTOS]: 20, "work/photos": 20 } });
    await addBackup(2, { claims: { [PHOTOS]: 0, "work/photos": 0 } });
    await expect(prune({ release })).rejects.toMatchObject({
      code,
      message: expect.stringContaining(message),
    });
  });

  it.each([{ claim: PHOTOS }, {}])(
    "never gives up the newest snapshot of a claim that the last backup could not read: %j",
    async (gap) => {
      const { addBackup, prune } = await open();
      await addBackup(1, { claims: { [PHOTOS]: 20 } });
      await addBackup(2, { missing: [{ ...gap, node: "w1", reason: "the node is off" }] });
      expect((await prune()).plan.kept).toMatchObject([{ claim: PHOTOS }]);
      await expect(prune({ release: PHOTOS })).rejects.toMatchObject({ code: "volume/not-found" });
    },
  );

  it("reaches a snapshot from before the cluster's new ID, which has the same lineage", async () => {
    const { addBackup, prune } = await open();
    const origin = { ...OWN_ORIGIN, cluster: "former-id", lineage: deriveLineage(OWN_ORIGIN) };
    await addBackup(1, { origin, claims: { [PHOTOS]: 20 } });
    await addBackup(2, { origin, claims: { [PHOTOS]: 20 } });
    await addBackup(3, { claims: { [PHOTOS]: 0 } });
    const { plan, released } = await prune({ release: PHOTOS });
    expect(released).toContainEqual(
      expect.objectContaining({ origin: expect.objectContaining(origin), files: 20 }),
    );
    expect([plan.removed.length, plan.expired.length]).toEqual([2, 2]);
  });
});
