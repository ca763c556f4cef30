import { readFile } from "node:fs/promises";
import { beforeEach, expect, it } from "vitest";
import { openCheckout } from "../../../../test/fixtures/checked-out-cluster.ts";
import { createComputer, createRoot, NAS } from "../../../../test/fixtures/checkouts.ts";
import { backupFileName } from "../../../formats/backup/file-name.ts";
import { formatOrigin, formatSidecars } from "../../../formats/backup/sidecars.ts";
import { readBackups } from "../files/stored-backups.ts";
import { known } from "../../../spec/known.ts";
import { openBackupStorage } from "../open-storage.ts";
import { openSecretStore } from "../../secrets/secret-store.ts";
import { createCopyReader, listOwnCopies } from "./backup-copies.ts";

beforeEach(createRoot);

it.each([
  ["is empty", undefined],
  ["has only another cluster's backup", { cluster: "namesake", hypervisor: "proxmox:elsewhere" }],
])("reports that the cluster's own backups are missing from a folder that %s", async (_, origin) => {
  const computer = await createComputer("one", NAS);
  const crt = await readFile(
    new URL("../../../../test/fixtures/talos/fortress-ca.crt", import.meta.url),
    "base64",
  );
  const bundle = JSON.stringify({ cluster: { id: "own" }, certs: { os: { crt } } });
  await computer.put({ "talos-secrets": bundle, "volumes-key": "key" });
  const context = await computer.load();
  const storage = openBackupStorage(context);
  if (origin !== undefined) {
    const name = backupFileName({ castle: "fort", taken: new Date(2020, 0, 1) });
    await storage.write(name, Buffer.of());
    for (const file of formatSidecars(name, origin, undefined)) await storage.write(...file);
  }
  await expect(createCopyReader(context, openSecretStore(context))(undefined)).rejects.toMatchObject({
    code: "backup/not-found",
    message: `${storage.description} has no backups of this cluster. Either they are elsewhere, or its first backup was interrupted`,
  });
});

it("opens a misdated backup that is named, and no other", async () => {
  const { context, store, addBackup } = await openCheckout();
  const misdated = await addBackup(100_000, { claims: { "a/photos": 12 } });
  await addBackup(1, { claims: { "a/photos": 12 } });
  await expect(createCopyReader(context, store)(misdated)).rejects.toThrow(`${misdated} is damaged`);
});

it("warns if a claim's last copy is in a backup that was misdated", async () => {
  const { context, store, addBackup } = await openCheckout();
  await addBackup(1, { claims: { "a/photos": 12 } });
  const name = await addBackup(2, { claims: { "a/photos": 12 } });
  const storage = openBackupStorage(context);
  const origin = known((await readBackups(storage, "fort"))[0]?.origin);
  await storage.write(...formatOrigin(name, { ...origin, isMisdated: true }));
  const events: object[] = [];
  await listOwnCopies({ ...context, report: (event) => void events.push(event) }, store, storage);
  expect(events).toMatchObject([
    { message: expect.stringContaining(`${name} has the last copy of a/photos`) },
  ]);
});
