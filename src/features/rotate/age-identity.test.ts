import { readFile } from "node:fs/promises";
import { expect, it } from "vitest";
import { openCheckout } from "../../../test/fixtures/checked-out-cluster.ts";
import { deriveRecipient, generateKey } from "../../clients/secrets/age.ts";
import { findFileKey } from "../../clients/secrets/encrypted-file.ts";
import { findKeys } from "../../clients/secrets/own-keys.ts";
import { formatRecipients } from "../../clients/secrets/recipients.ts";
import { RECIPIENTS } from "../../formats/secrets/names.ts";
import { listFormerRecipients, listRecorded } from "../../cluster/backup/take/protection.ts";
import { resolvePaths } from "../../cluster/context/context.ts";
import { listStoreFiles, loadUserIdentity, openSecretStore } from "../../cluster/secrets/secret-store.ts";
import type { Report } from "../../support/journal/step.ts";
import { known } from "../../spec/known.ts";
import { ageIdentityRotation } from "./age-identity.ts";

it.each(["secrets", "backup-keys"])(
  "a rotation that is interrupted before the step %s ends with one new key, and keeps the old one",
  async (step) => {
    const { context, run, addBackup } = await openCheckout();
    await addBackup(1);
    const old = await loadUserIdentity(context);
    const reopen = () => ({ ...run, store: openSecretStore(context) });
    const report: Report = (event) => {
      if (event.type === "started" && event.id === step) throw new Error("killed");
    };
    await expect(ageIdentityRotation.apply(context, { ...run, report })).rejects.toThrow("killed");
    await ageIdentityRotation.apply(context, reopen());

    const keys = findKeys(await readFile(resolvePaths(context).identity, "utf8"));
    const next = known(keys.find((key) => key.reveal() !== old.reveal()));
    expect(keys).toHaveLength(2);
    const { store } = reopen();
    expect(await listRecorded(store)).toEqual([await deriveRecipient(next)]);
    expect(await listFormerRecipients(store)).toEqual([await deriveRecipient(old)]);
    const [file] = listStoreFiles(context);
    expect([await findFileKey(file, next), await findFileKey(file, old)].map(Boolean)).toEqual([true, false]);
    expect((await ageIdentityRotation.plan(context, reopen())).resumes).toBe(false);
  },
);

it("the plan names the other computers that will no longer read new backups", async () => {
  const { context, run, store } = await openCheckout();
  const own = await deriveRecipient(await loadUserIdentity(context));
  const other = await deriveRecipient(await generateKey());
  await store.put({ [RECIPIENTS]: formatRecipients([own, other]) });
  const { steps } = await ageIdentityRotation.plan(context, run);
  expect(steps).toContainEqual(expect.stringContaining(`stop encrypting backups for ${other} (`));
});
