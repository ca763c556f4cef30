import { expect, it } from "vitest";
import { OWN_ORIGIN, openCheckout } from "../../../test/fixtures/checked-out-cluster.ts";
import { Secret } from "../../support/secret.ts";
import { volumeBackupKeyRotation } from "./volume-backup-key.ts";

async function planWithBackupFrom(hypervisor: string) {
  const { context, run, store, addBackup } = await openCheckout();
  await store.put({ "volumes-key": new Secret("password") });
  await addBackup(1, { origin: { ...OWN_ORIGIN, hypervisor } });
  await addBackup(2);
  return volumeBackupKeyRotation.plan(context, run);
}

it("a lab does not change the password of a repository that a real cluster uses", async () => {
  await expect(planWithBackupFrom("proxmox:pve")).rejects.toMatchObject({ code: "backup/foreign" });
});

it.each([
  ["lab:drill", true],
  [OWN_ORIGIN.hypervisor, false],
])("with a backup from %s, another cluster is said to need the new password: %s", async (from, expected) => {
  const { notes } = await planWithBackupFrom(from);
  expect(notes.some((note) => note.includes("run castle up for it"))).toBe(expected);
});

it("a cluster without a password has nothing to rotate", async () => {
  const { context, run } = await openCheckout();
  expect((await volumeBackupKeyRotation.plan(context, run)).steps).toEqual([]);
});
