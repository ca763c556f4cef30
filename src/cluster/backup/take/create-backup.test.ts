import { expect, it } from "vitest";
import { OWN_ORIGIN, openCheckout } from "../../../../test/fixtures/checked-out-cluster.ts";
import { talosconfig } from "../../../../test/fixtures/talos/node.ts";
import { PROGRESS_PREFIX } from "../../../formats/secrets/names.ts";
import { Secret } from "../../../support/secret.ts";
import { openBackupStorage } from "../open-storage.ts";
import { loadUserIdentity } from "../../secrets/secret-store.ts";
import { markRestoreProgress, markRestoreStarted } from "../../infrastructure/ledger/unfinished.ts";
import { openSecrets, previewRetention } from "./create-backup.ts";
import { writeAs } from "../../../../test/fixtures/backup-history.ts";

it("no backup is taken until an interrupted restore has brought the volumes back", async () => {
  const { run, store } = await openCheckout();
  await store.put({ talosconfig: talosconfig("fortress") });
  await markRestoreStarted(run, "monday", { volumes: true });
  await expect(openSecrets(run)).rejects.toMatchObject({
    code: "lifecycle/unfinished",
    hint: expect.stringContaining("castle restore monday"),
  });
  await markRestoreProgress(run, "volumes");
  await expect(openSecrets(run)).resolves.toBeDefined();
});

it("a backup has the replaced keys, but not the progress of a rotation", async () => {
  const { run, store } = await openCheckout();
  await store.put({
    talosconfig: talosconfig("fortress"),
    "former-volumes-keys": new Secret("old"),
    [`${PROGRESS_PREFIX}s3`]: new Secret("{}"),
  });
  const { secrets } = await openSecrets(run);
  expect([...secrets.keys()].toSorted()).toEqual(["former-volumes-keys", "talos-secrets", "talosconfig"]);
});

it.each([
  [{}, []],
  [{ count: 4 }, []],
  [{ count: 3 }, [10]],
  [{ count: 1 }, [30, 20, 10]],
  [{ days: 15 }, [10]],
])("a dry run with %j counts the new backup, and lists those of the days %j", async (retention, days) => {
  const { context, addBackup } = await openCheckout();
  await addBackup(5, { origin: { ...OWN_ORIGIN, cluster: "other-id" } });
  const names = new Map<number, string>();
  for (const day of [10, 20, 30]) names.set(day, await addBackup(day, { claims: { "shop/db": 3 } }));
  const run = { ...context, ...writeAs(OWN_ORIGIN), retention, storage: openBackupStorage(context) };
  expect(await previewRetention(run, () => loadUserIdentity(context))).toEqual(
    days.map((day) => names.get(day)),
  );
});
