import { expect, it } from "vitest";
import { OWN_ORIGIN, onDay, openCheckout } from "../../../test/fixtures/checked-out-cluster.ts";
import { originFileName } from "../../formats/backup/file-name.ts";
import { readBackups } from "../../cluster/backup/files/stored-backups.ts";
import { openBackupStorage } from "../../cluster/backup/open-storage.ts";
import { resolveSafeRetention } from "../../cluster/backup/schedule/outdated.ts";
import { SCHEDULE_FORMAT } from "../../formats/backup/schedule.ts";
import { saveProtection } from "../../cluster/backup/take/protection.ts";
import type { StepEvent } from "../../support/journal/step.ts";
import { Secret } from "../../support/secret.ts";
import { setPinned } from "./pin-backup.ts";
import { pruneBackups } from "./prune-backups.ts";

const REFUSAL = {
  code: "backup/schedule",
  message: expect.stringContaining("runs an earlier version of castle"),
  hint: expect.stringContaining("castle up"),
};

/**
 * Two backups, of which only the first has the photos. The schedule has no `format`, as with 0.5.0 and 0.6.0.
 * @param more fields of the first backup's origin file
 */
async function open(more: object = {}) {
  const { context, store, addBackup } = await openCheckout("backup: { keep: 1 }");
  const storage = openBackupStorage(context);
  const checked = { ...OWN_ORIGIN, lastUnchecked: onDay(0).toISOString() };
  const full = await addBackup(1, { claims: { "home/photos": 20 } });
  await addBackup(2, { claims: { "home/photos": 0 }, origin: checked });
  const origin = { ...OWN_ORIGIN, hasVolumes: true, ...more };
  await storage.write(originFileName(full), Buffer.from(JSON.stringify(origin)));
  const schedule = { place: `${storage.description}/`, retention: { count: 1 }, recipient: "" };
  await saveProtection(store, schedule);
  return {
    storage,
    store,
    schedule,
    full,
    prune: (dryRun = true) => pruneBackups(context, { yes: true, dryRun }, async () => {}),
    pin: (isPinned: boolean) => setPinned(context, full, { from: undefined, isPinned }),
    readPins: async () => (await readBackups(storage, "fort")).map((one) => one.origin?.isPinned === true),
  };
}

it("prune refuses while the schedule of 0.5.0 would delete a snapshot without its backup", async () => {
  const { store, schedule, full, prune, readPins } = await open();
  await expect(prune()).rejects.toMatchObject(REFUSAL);
  await expect(prune(false)).rejects.toMatchObject(REFUSAL);
  expect(await readPins()).toHaveLength(2);
  await saveProtection(store, { ...schedule, format: SCHEDULE_FORMAT });
  expect((await prune()).plan).toMatchObject({ removed: [full], kept: [{ backup: full }], expired: [] });
});

it("prune refuses for a schedule of which the store has only the key, as 4bc0a5a5 left it", async () => {
  const { context, store, addBackup } = await openCheckout("backup: { keep: 1 }");
  await addBackup(1, { claims: { "home/photos": 20 } });
  const access = { endpoint: "https://s3.example", region: "eu", accessKey: "a", secretKey: "b" };
  await store.put({ "backup-credentials": new Secret(JSON.stringify(access)) });
  const prune = () => pruneBackups(context, { yes: true, dryRun: true }, async () => {});
  await expect(prune()).rejects.toMatchObject(REFUSAL);
  // `castle up` removes a schedule that castle.yaml no longer has.
  await saveProtection(store);
  await expect(prune()).resolves.toBeDefined();
});

it("prune works with the schedule of 0.6.0, if no backup is older than that release", async () => {
  const { full, prune } = await open({ lastUnchecked: onDay(0).toISOString() });
  expect((await prune()).plan.removed).toEqual([full]);
});

it("a backup deletes nothing while prune would refuse, and says so", async () => {
  const { storage, store, schedule } = await open();
  const events: StepEvent[] = [];
  const run = { store, storage, castle: "fort", report: (event: StepEvent) => void events.push(event) };
  expect(await resolveSafeRetention(run, { count: 1 })).toEqual({});
  await saveProtection(store, { ...schedule, format: SCHEDULE_FORMAT });
  expect(await resolveSafeRetention(run, { count: 1 })).toEqual({ count: 1 });
  expect(events).toMatchObject([{ type: "warning", hint: REFUSAL.hint }]);
});

it("a pin is stored in the form that an outdated schedule keeps", async () => {
  const { storage, full, pin, readPins } = await open({ lastUnchecked: onDay(0).toISOString() });
  await pin(true);
  expect(await readPins()).toEqual([false, true]);
  expect(JSON.parse(String(await storage.read(originFileName(full)))).cluster).toBe(
    `pinned:${OWN_ORIGIN.cluster}`,
  );
});

it("prune does not refuse after the schedule was removed, or if it writes to another location", async () => {
  const { store, schedule, prune } = await open();
  for (const other of [undefined, { ...schedule, place: "s3://other" }]) {
    await saveProtection(store, other);
    await expect(prune()).resolves.toBeDefined();
  }
});

it("a pin of 0.6.0 holds until it is removed", async () => {
  const lastUnchecked = onDay(0).toISOString();
  const { full, prune, pin } = await open({ cluster: `pinned:${OWN_ORIGIN.cluster}`, lastUnchecked });
  expect((await prune()).plan).toMatchObject({ removed: [], unjudged: [] });
  await pin(false);
  expect((await prune()).plan.removed).toEqual([full]);
});
