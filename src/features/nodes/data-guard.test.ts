import { expect, it } from "vitest";
import { openScalableCluster, SCALABLE_SPEC } from "../../../test/fixtures/scalable-cluster.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { withClusterAccess } from "../../cluster/infrastructure/cluster-access.ts";
import { changeLedger, readLedger } from "../../cluster/infrastructure/ledger/ledger.ts";
import { checkLeavingDisks, deleteEmptyDisk } from "./data-guard.ts";
import { findRemovedNodes } from "./scale.ts";

const [STAYING, LEAVING] = ["fort-worker-1", "fort-worker-3"];

async function open() {
  const cluster = await openScalableCluster({ spec: `${SCALABLE_SPEC}storage: { size: 10GiB }\n` });
  const { run } = cluster;
  const edit = await cluster.planEdit({ workers: 2 });
  return {
    ...cluster,
    check: (edited = edit.castle) => checkLeavingDisks(run, findRemovedNodes(run, edit), edited),
    interruptScale: (leaving: string) =>
      changeLedger(run.home, (ledger) => ({
        ...ledger,
        unfinished: { verb: "scale", controlPlanes: 3, workers: 2, leaving: [leaving] },
      })),
  };
}

const deleteDisk = (run: CastleRun) =>
  withClusterAccess(run, (access) => deleteEmptyDisk(run, access, LEAVING));

it("an empty disk may go, whatever the other disks have", async () => {
  const { check, storage } = await open();
  storage.folders.set(STAYING, ["volumes/shop/db"]);
  storage.addVolume("shop/db", STAYING);
  expect(await check()).toEqual([LEAVING]);
});

it("the disk of a name that stays in castle.yaml does not go with the machine", async () => {
  const { check, run } = await open();
  expect(await check(run.castle)).toEqual([]);
});

it.each(["volumes/shop/db", "replaced/shop/db"])("a disk with the folder %s is refused", async (folder) => {
  const { check, storage } = await open();
  storage.folders.set(LEAVING, [folder]);
  await expect(check()).rejects.toMatchObject({
    code: "volume/node-has-data",
    hint: `castle volumes move shop/db --to ${STAYING}, or castle volumes delete shop/db`,
  });
});

it.each([undefined, "fort-worker-2"])(
  "a disk that cannot be read is refused, if an interrupted scale has checked %s",
  async (checked) => {
    const { check, storage, interruptScale } = await open();
    storage.folders.delete(LEAVING);
    if (checked !== undefined) await interruptScale(checked);
    await expect(check()).rejects.toMatchObject({ code: "volume/unreachable" });
  },
);

it("a resumed scale trusts its earlier check, unless a PersistentVolume points at the disk", async () => {
  const { check, storage, interruptScale } = await open();
  storage.folders.delete(LEAVING);
  await interruptScale(LEAVING);
  expect(await check()).toEqual([LEAVING]);
  storage.addVolume("shop/db", LEAVING);
  await expect(check()).rejects.toMatchObject({ code: "volume/node-has-data" });
});

it("a disk that has got a volume since the check is kept, and castle up may run", async () => {
  const { run, storage, changes, interruptScale } = await open();
  await interruptScale(LEAVING);
  storage.addVolume("shop/db", LEAVING);
  await expect(deleteDisk(run)).rejects.toMatchObject({ code: "volume/node-has-data" });
  expect([changes, (await readLedger(run.home)).unfinished]).toEqual([[], undefined]);
});

it("a disk that the plan does not delete is kept", async () => {
  const { run, changes } = await open();
  await expect(deleteDisk({ ...run, effects: [] })).rejects.toMatchObject({ code: "lifecycle/unplanned" });
  expect(changes).toEqual([]);
});
