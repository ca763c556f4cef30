import { readFile } from "node:fs/promises";
import { beforeEach, expect, it } from "vitest";
import { openCheckout } from "../../../../test/fixtures/checked-out-cluster.ts";
import { createComputer, createRoot, NAS } from "../../../../test/fixtures/checkouts.ts";
import { backupFileName } from "../../../formats/backup/file-name.ts";
import { formatSidecars } from "../../../formats/backup/sidecars.ts";
import { openBackupStorage } from "../open-storage.ts";
import { openSecretStore } from "../../secrets/secret-store.ts";
import { createCopyReader } from "./backup-copies.ts";
import { addLineage } from "../../../formats/backup/origin.ts";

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
    for (const file of formatSidecars(name, addLineage(origin), undefined)) await storage.write(...file);
  }
  await expect(
    createCopyReader(context, { store: openSecretStore(context) })(undefined),
  ).rejects.toMatchObject({
    code: "backup/not-found",
    message: `${storage.description} has no backups of this cluster. Either they are elsewhere, or its first backup was interrupted`,
  });
});

it("opens a backup from the future that is named, and no other", async () => {
  const { context, store, addBackup } = await openCheckout();
  const future = await addBackup(100_000, { claims: { "a/photos": 12 } });
  await addBackup(1, { claims: { "a/photos": 12 } });
  await expect(createCopyReader(context, { store })(future)).rejects.toThrow(`${future} is damaged`);
});
