import { describe, expect, it } from "vitest";
import { openCheckout } from "../../../test/fixtures/checked-out-cluster.ts";
import { deriveRecipient } from "../../clients/secrets/age.ts";
import { PROGRESS_PREFIX } from "../../formats/secrets/names.ts";
import { readRotatedVolumesKey } from "../../cluster/backup/files/rotated-secrets.ts";
import { saveProtection } from "../../cluster/backup/take/protection.ts";
import { loadUserIdentity } from "../../cluster/secrets/secret-store.ts";
import { Secret } from "../../support/secret.ts";
import { assertBackupsReady, openBackupPlace, recordSecrets } from "./backups.ts";

const SCHEDULE = {
  place: "s3://backups",
  s3: { endpoint: "https://s3.invalid", region: "", accessKey: "", secretKey: "" },
  retention: {},
  recipient: "age1",
};

describe("before a rotation", () => {
  it.each([
    ["age-identity", '{"old":[],"next":"age1"}', "git", "castle rotate age-identity"],
    ["s3", '{"old":{},"next":{}}', "age-identity", "castle rotate s3"],
    ["s3", '{"old":{},"next":{}}', "s3", undefined],
    ["s3", '{"old":{}}', "git", undefined],
    ["age-identity", "{}", "git", undefined],
    ["git", '{"old":{},"next":{}}', "s3", undefined],
  ])(
    "with the progress of %s at %s, that of %s waits for: %s",
    async (other, progress, credential, expected) => {
      const { context, run, store } = await openCheckout();
      await store.put({ [`${PROGRESS_PREFIX}${other}`]: new Secret(progress) });
      expect(await assertBackupsReady(context, run, credential).catch(({ hint }) => hint)).toBe(expected);
    },
  );

  it("progress that cannot be read does not count as finished", async () => {
    const { context, run, store } = await openCheckout();
    await store.put({ [`${PROGRESS_PREFIX}s3`]: new Secret('{"old":') });
    await expect(assertBackupsReady(context, run, "git")).rejects.toMatchObject({
      code: "lifecycle/unfinished",
    });
  });

  it("a checkout from before the backup schedule is refused", async () => {
    const { context, run, store } = await openCheckout();
    await saveProtection(store, SCHEDULE);
    await expect(assertBackupsReady(context, run, "git")).rejects.toThrow("would stop the scheduled backups");
  });

  it("a computer whose age identity the schedule lists as replaced is refused", async () => {
    const { context, run, store } = await openCheckout();
    const formerRecipients = [await deriveRecipient(await loadUserIdentity(context))];
    await saveProtection(store, { ...SCHEDULE, formerRecipients });
    await expect(assertBackupsReady(context, run, "git")).rejects.toMatchObject({ code: "secrets/identity" });
  });
});

it.each([
  ["a backup", "volumes-key", "new"],
  ["only a repository", "volumes-key", "new"],
  ["nothing", "volumes-key", undefined],
  ["a backup", "sops-own-keys", undefined],
] as const)(
  "a location with %s, after a rotation of %s, has the password %s",
  async (has, name, expected) => {
    const { context, run, store, addBackup } = await openCheckout();
    const place = await openBackupPlace(context, store);
    if (has === "a backup") await addBackup(1);
    if (has === "only a repository") await place.storage.write("fort.volumes/config", Buffer.of(1));
    await store.put({ "volumes-key": new Secret("new") });
    await recordSecrets(context, run, [name]);
    expect((await readRotatedVolumesKey(place, await loadUserIdentity(context)))?.reveal()).toBe(expected);
  },
);

it("the last rotation's password applies, although a wrong clock has dated an earlier one next year", async () => {
  const { context, run, store, addBackup } = await openCheckout();
  await addBackup(1);
  for (const [key, days] of [
    ["first", 365],
    ["second", 0],
    ["third", 0],
  ] as const) {
    await store.put({ "volumes-key": new Secret(key) });
    const now = () => new Date(run.now().getTime() + days * 86_400_000);
    await recordSecrets(context, { ...run, now }, ["volumes-key"]);
    const found = await readRotatedVolumesKey(
      await openBackupPlace(context, store),
      await loadUserIdentity(context),
    );
    expect(found?.reveal()).toBe(key);
  }
});
