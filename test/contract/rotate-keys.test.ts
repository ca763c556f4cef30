import { randomBytes } from "node:crypto";
import { copyFile, cp, mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { updateScheduleAfter } from "../../src/cluster/backup/schedule/update-schedule.ts";
import { openBackupStorage } from "../../src/cluster/backup/open-storage.ts";
import {
  CLIENT_ID,
  CLIENT_SECRET,
  listStoreFiles,
  loadUserIdentity,
  openSecretStore,
} from "../../src/cluster/secrets/secret-store.ts";
import { serveInfisical } from "../../src/lab/infisical/server.ts";
import { readOutdatedProtection, saveProtection } from "../../src/cluster/backup/take/protection.ts";
import { installSchedule } from "../../src/cluster/backup/schedule/install-schedule.ts";
import { deriveRecipient, generateKey } from "../../src/clients/secrets/age.ts";
import { run } from "../../src/support/run.ts";
import { openScratch } from "../../src/support/scratch-folder.ts";
import { Secret } from "../../src/support/secret.ts";
import {
  assertRepositoryOpens,
  ensureVolumesKey,
  listIds,
  resticEnvironment,
} from "../../src/cluster/backup/volumes/repository.ts";
import { openRestoreSource } from "../../src/cluster/backup/restore/open-repository.ts";
import { settingsShape } from "../../src/formats/backup/schedule.ts";
import { KEY, S3Server } from "./backup/s3-server.ts";
import { type Cluster, createCluster } from "../fixtures/rotating-cluster.ts";
import { rebuild } from "../../src/features/reset/rebuild.ts";
import { createRotationStore } from "../../src/cluster/secrets/durable-store.ts";

const STORAGE = "storage: { size: 1GiB }";
const SCHEDULE = 'to: s3://backups/fort, schedule: "0 3 * * *", keep: 3';

/** A cluster whose schedule has the first key of an S3 server. @param others further recipients */
function createScheduled(...others: readonly string[]) {
  return createWithBackup(`${STORAGE}\nbackup: { ${SCHEDULE} }`, others);
}

async function createWithBackup(spec: string, others: readonly string[] = []) {
  const s3 = await S3Server.start();
  onTestFinished(() => s3.stop());
  const access = { endpoint: s3.endpoint, region: KEY.region, accessKey: KEY.access, secretKey: KEY.secret };
  const cluster = await createCluster(spec, {
    AWS_ENDPOINT_URL_S3: s3.endpoint,
    AWS_REGION: KEY.region,
    AWS_ACCESS_KEY_ID: KEY.access,
    AWS_SECRET_ACCESS_KEY: KEY.secret,
  });
  const volumesKey = new Secret("first");
  await cluster.openRun().store.put({ "volumes-key": volumesKey });
  const recipient = [await deriveRecipient(await cluster.readKey()), ...others].join(" ");
  const inputs = { spec: "", recipient, access, volumesKey };
  await installSchedule(cluster.openRun(), cluster.api.server.api, inputs);
  const readSettings = () =>
    settingsShape.parse(JSON.parse(cluster.api.readSecret("castle-storage/backup")["settings.json"] ?? ""));
  return { ...cluster, s3, readSettings, inputs };
}

it("a schedule counts as outdated until its CronJob is replaced", async () => {
  const { openRun, api, readSettings, inputs } = await createScheduled();
  const run = openRun();
  expect(await readOutdatedProtection(run.store)).toBeUndefined();
  await saveProtection(run.store, readSettings(), inputs.access);
  const tooLarge = { ...inputs, spec: randomBytes(2 * 1024 ** 2).toString("base64") };
  await expect(installSchedule(run, api.server.api, tooLarge)).rejects.toThrow("holds only 1 MiB");
  expect(await readOutdatedProtection(run.store)).toBeDefined();
  await installSchedule(run, api.server.api, inputs);
  expect(await readOutdatedProtection(run.store)).toBeUndefined();
});

function readStoreWith({ context }: Cluster, key: Secret) {
  return openSecretStore({ ...context, env: { ...context.env, CASTLE_AGE_IDENTITY: key.reveal() } }).list();
}

describe("the rotation of the age identity", { timeout: 120_000 }, () => {
  it("resumes after a kill at any moment, and the newest key alone opens every earlier backup", async () => {
    const cluster = await createScheduled();
    const openFirst = await cluster.backUp();
    const moments = await cluster.killAtEachMoment("age-identity", async () => {
      const old = await cluster.readKey();
      return {
        killed: async () => void (await Promise.all([openFirst(), cluster.read("talos-secrets")])),
        finished: async () => {
          const key = await cluster.readKey();
          await expect(readStoreWith(cluster, old)).rejects.toMatchObject({ code: "secrets/unreadable" });
          expect(await readStoreWith(cluster, key)).not.toEqual([]);
          const recipient = await deriveRecipient(key);
          expect(cluster.readSettings().recipient).toBe(recipient);
          expect((await openFirst(key)).secrets.get("backup-settings")?.reveal()).toContain(
            `"recipient":"${recipient}"`,
          );
        },
      };
    });
    expect(moments).toBeGreaterThan(5);
  });

  it("keeps the volumes and the ping in the schedule of a cluster without data disks", async () => {
    const ping = "http://monitor.lan/backup";
    const cluster = await createWithBackup(
      `backup: { ${SCHEDULE}, ping: "${ping}", volumes: { include: ["*/*"] } }`,
    );
    await cluster.rotate("age-identity");
    expect(cluster.readSettings()).toMatchObject({ volumesKey: "first", ping });
  });

  it("leaves another cluster of this machine on the old key", async () => {
    const cluster = await createCluster("");
    const old = await cluster.readKey();
    const other = { ...cluster.context, castle: { ...cluster.context.castle, name: "keep" } };
    await openSecretStore(other).put({ "disk-key": new Secret("one") });
    await cluster.rotate("age-identity");
    await openSecretStore(other).put({ "disk-key": new Secret("two") });
    expect(await readStoreWith({ ...cluster, context: other }, old)).toHaveLength(1);
    expect(await deriveRecipient(await loadUserIdentity(other))).toBe(await deriveRecipient(old));
  });

  it("refuses a key in CASTLE_AGE_IDENTITY, and adds to a file there", async () => {
    const cluster = await createCluster("");
    const [before, file] = [await cluster.readIdentityFile(), join(cluster.context.folder, "keys.txt")];
    cluster.env["CASTLE_AGE_IDENTITY"] = before;
    await expect(cluster.plan("age-identity")).rejects.toMatchObject({ code: "secrets/identity" });
    await writeFile(file, before);
    cluster.env["CASTLE_AGE_IDENTITY"] = file;
    await cluster.rotate("age-identity");
    expect(await readFile(file, "utf8")).toContain(`${(await cluster.readKey()).reveal()}\n${before}`);
    expect(await cluster.readIdentityFile()).toBe(before);
  });

  it("names the other recipients that it removes, and stops a checkout that has missed it", async () => {
    const second = await deriveRecipient(await generateKey());
    const cluster = await createScheduled(second);
    const [old, [file]] = [await cluster.readKey(), listStoreFiles(cluster.context)];
    await copyFile(file, `${file}.before`);
    expect((await cluster.plan("age-identity")).steps.join()).toContain(
      `stop encrypting backups for ${second}`,
    );
    await cluster.rotate("age-identity");
    expect(cluster.readSettings().recipient).not.toContain(second);
    await copyFile(`${file}.before`, file);
    const next = await cluster.readKey();
    Object.assign(cluster.env, { CASTLE_AGE_IDENTITY: old.reveal(), XDG_STATE_HOME: `${file}.state` });
    await expect(cluster.plan("volume-backup-key")).rejects.toThrow("has replaced");
    const run = {
      ...cluster.openRun(),
      confirm: async () => true,
      effects: [{ kind: "reconcile" as const }],
    };
    await expect(updateScheduleAfter(cluster.context, run, { access: undefined })).rejects.toThrow(
      "has replaced",
    );
    delete cluster.env["CASTLE_AGE_IDENTITY"];
    await updateScheduleAfter(cluster.context, run, { access: undefined });
    expect(await readStoreWith(cluster, next)).not.toEqual([]);
    await expect(readStoreWith(cluster, old)).rejects.toMatchObject({ code: "secrets/unreadable" });
  });

  it("keeps other rotations waiting until it has finished", async () => {
    const cluster = await createScheduled();
    await cluster.rotate("age-identity", 2);
    await expect(cluster.plan("volume-backup-key")).rejects.toMatchObject({
      hint: "castle rotate age-identity",
    });
  });

  it("re-encrypts the local copy of Infisical, and changes nothing while that is offline", async () => {
    const folder = await openScratch("infisical");
    onTestFinished(() => folder.remove());
    const server = await serveInfisical({ folder: folder.path, port: 0 });
    const cluster = await createCluster(
      `secrets: { infisical: { project: ${server.project}, environment: prod, url: "${server.url}" } }`,
      {
        [CLIENT_ID]: server.clientId,
        [CLIENT_SECRET]: server.clientSecret,
      },
    );
    const [old, open] = [await cluster.readKey(), await cluster.backUp()];
    await cluster.rotate("age-identity");
    await server.close();
    await expect(readStoreWith(cluster, old)).rejects.toMatchObject({ code: "secrets/unreadable" });
    expect((await open(await cluster.readKey())).manifest.castle).toBe("fort");
    const before = await cluster.readIdentityFile();
    await expect(cluster.rotate("age-identity")).rejects.toMatchObject({ code: "secrets/unreachable" });
    expect(await cluster.readIdentityFile()).toBe(before);
  });
});

describe("the rotation of the S3 key", { timeout: 120_000 }, () => {
  it("resumes after a kill at any moment, also for earlier backups, and tells whether the old key is revoked", async () => {
    const cluster = await createScheduled();
    const { s3, env } = cluster;
    const open = await cluster.backUp();
    let count = 0;
    const moments = await cluster.killAtEachMoment("s3", async () => {
      const [old = "", next] = [env["AWS_ACCESS_KEY_ID"], `KEY${(count += 1)}`];
      s3.keys.add(next);
      env["AWS_ACCESS_KEY_ID"] = next;
      return {
        killed: async () => expect([old, next]).toContain(cluster.readSettings().s3?.accessKey),
        finished: async () => {
          expect(cluster.readSettings().s3?.accessKey).toBe(next);
          expect((await open()).secrets.get("backup-credentials")?.reveal()).toContain(`"${next}"`);
          expect((await cluster.plan("s3")).notes[0]).toContain("still accepts");
          s3.keys.delete(old);
          expect((await cluster.plan("s3")).notes[0]).toContain("refuses");
        },
      };
    });
    expect(moments).toBeGreaterThan(3);
  });

  it("keeps the old key without a new one that the server accepts", async () => {
    const cluster = await createScheduled();
    await expect(cluster.rotate("s3")).rejects.toMatchObject({ code: "command/usage" });
    cluster.env["AWS_ACCESS_KEY_ID"] = "MISTYPED";
    await expect(cluster.rotate("s3")).rejects.toMatchObject({ code: "backup/place" });
    expect(cluster.readSettings().s3?.accessKey).toBe(KEY.access);
  });

  it("names the missing scheme of an endpoint", async () => {
    const { context } = await createCluster("", { AWS_ENDPOINT_URL_S3: "s3.lan:9000" });
    expect(() => openBackupStorage(context, "s3://backups/fort")).toThrow("not an HTTP or HTTPS URL");
  });
});

async function createRepository() {
  const cluster = await createCluster(STORAGE);
  const place = { storage: openBackupStorage(cluster.context), castle: "fort" };
  const ensureKey = async (where = place) =>
    ensureVolumesKey(cluster.openRun().store, where, await cluster.readKey());
  const restic = async (key: Secret, ...args: string[]) =>
    (
      await run("restic", [...args, "--no-cache"], {
        env: resticEnvironment({ ...place, key }),
        input: "spare",
        accept: [12],
      })
    ).exitCode;
  await restic(await ensureKey(), "init");
  return { ...cluster, place, ensureKey, restic };
}

describe("the rotation of the volume backup key", { timeout: 300_000 }, () => {
  it("resumes after a kill at any moment, and an earlier backup opens the repository throughout", async () => {
    const cluster = await createRepository();
    const open = await cluster.backUp();
    const moments = await cluster.killAtEachMoment("volume-backup-key", async () => {
      const old = await cluster.read("volumes-key");
      const openRepository = async () =>
        (await openRestoreSource(cluster.place.storage, await open(), [])).key;
      return {
        killed: async () => {
          await openRepository();
          await assertRepositoryOpens({ ...cluster.place, key: await cluster.read("volumes-key") }, []);
        },
        finished: async () => {
          expect([
            await cluster.restic(old, "snapshots"),
            await cluster.restic(await openRepository(), "snapshots"),
          ]).toEqual([12, 0]);
          expect(await listIds(cluster.place, "keys")).toHaveLength(1);
        },
      };
    });
    expect(moments).toBeGreaterThan(5);
  });

  it("keeps the user's password and other locations, and updates a store that has missed it", async () => {
    const cluster = await createRepository();
    const [old, [file]] = [await cluster.read("volumes-key"), listStoreFiles(cluster.context)];
    await cluster.restic(old, "key", "add");
    const copy = { storage: openBackupStorage(cluster.context, "usb"), castle: "fort" };
    await mkdir(copy.storage.description);
    await cp(cluster.place.storage.description, copy.storage.description, { recursive: true });
    await copyFile(file, `${file}.before`);
    expect(await cluster.rotate("volume-backup-key")).toContain("a password that castle did not add");
    expect(await cluster.restic(new Secret("spare"), "snapshots")).toBe(0);
    expect((await cluster.ensureKey(copy)).reveal()).toBe(old.reveal());
    const next = await cluster.read("volumes-key");
    await copyFile(`${file}.before`, file);
    expect((await cluster.ensureKey()).reveal()).toBe(next.reveal());
  });

  it("does not finish while a scheduled backup runs with the old password", async () => {
    const cluster = await createScheduled();
    cluster.api.add("jobs/castle-storage/backup-1", { status: { active: 1 } });
    await expect(cluster.rotate("volume-backup-key")).rejects.toMatchObject({ code: "backup/locked" });
    expect(cluster.readSettings().volumesKey).toBe((await cluster.read("volumes-key")).reveal());
    expect((await cluster.plan("volume-backup-key")).resumes).toBe(true);
  });
});

it.each(["volume-backup-key", "sops-key", "git", "s3"])(
  "a cluster without %s has nothing to rotate, and says why",
  async (credential) => {
    const plan = await (await createCluster("")).plan(credential);
    expect(plan).toMatchObject({ steps: [], notes: [expect.stringContaining("has no")] });
  },
);

it("a rebuild that cannot keep its new identity stops before it contacts a node", async () => {
  const { context, openRun } = await createCluster("", { CI: "true" });
  const run = openRun();
  const store = createRotationStore(context, run, { acceptKeyLoss: false }, "rebuild --new-cluster-secrets");
  await expect(rebuild(run, store)).rejects.toMatchObject({ code: "secrets/not-durable" });
});
