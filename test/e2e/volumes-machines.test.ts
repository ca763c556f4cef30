import { cp, rm } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { documents } from "../../src/cli/documents.ts";
import { killCommand } from "../fixtures/kill-command.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { type S3Server, startS3Server } from "../fixtures/s3-server.ts";
import { CastleCommand, EVENTUALLY } from "./castle-command.ts";
import { stopAfterFailure } from "./one-castle.ts";
import { CLAIM, Database, THREE_NODES } from "./volumes/database.ts";

const GROWN = `${THREE_NODES}storage: { size: 2GiB }\n`;
const EXTERNAL_VOLUME = {
  apiVersion: "v1",
  kind: "PersistentVolume",
  metadata: { name: "photos" },
  spec: {
    accessModes: ["ReadWriteMany"],
    capacity: { storage: "1Ti" },
    storageClassName: "nfs",
    nfs: { server: "nas.lan", path: "/photos" },
  },
};
const EXTERNAL_CLAIM = {
  apiVersion: "v1",
  kind: "PersistentVolumeClaim",
  metadata: { name: "photos" },
  spec: {
    accessModes: ["ReadWriteMany"],
    storageClassName: "nfs",
    resources: { requests: { storage: "1Ti" } },
  },
};

describe.skipIf(!canRunLab)("a database keeps every acknowledged row", () => {
  let castle: CastleCommand;
  let database: Database;
  let s3: S3Server;
  let node: string;

  const apply = async (object: object) =>
    castle.kubectl("apply", "-f", await castle.file("object.json", object));
  const claimExternalVolume = async () => {
    await apply(EXTERNAL_CLAIM);
    await castle.kubectl("wait", "pvc/photos", "--for=jsonpath={.spec.volumeName}=photos", "--timeout=120s");
  };

  const listBackups = async () => (await castle.ask(documents.CastleBackups, "backup", "list")).backups;
  const waitForBackup = async () => {
    const now = new Date().toISOString();
    await expect.poll(async () => ((await listBackups())[0]?.taken ?? "") > now, EVENTUALLY).toBe(true);
  };

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-data");
    s3 = await startS3Server();
    Object.assign(castle.env, s3.environment);
    await castle.spec(`${THREE_NODES}storage: { size: 1GiB }\n`);
    await castle.run("up", "--install-tools");
    database = new Database(castle);
    await database.create();
    node = await database.findNode();
  });
  afterAll(() => Promise.all([castle.remove(), s3.stop()]));

  stopAfterFailure();

  it("after a power cut", async () => {
    await database.whileWriting(() => castle.run("lab", "power", "cut", node));
    await castle.run("lab", "power", "on", node);
    await database.expectIntact();
  });

  it("after its node is replaced", async () => {
    await database.whileWriting(() => castle.run("replace", node, "--yes"));
    await database.expectIntact();
  });

  it("after its disk has grown", async () => {
    await castle.spec(GROWN);
    await database.whileWriting(() => castle.run("up"));
    await database.expectIntact();
    const { disks } = await castle.ask(documents.CastleVolumes, "volumes");
    expect(disks.map(({ sizeBytes }) => Math.round(sizeBytes / 2 ** 30))).toEqual([2, 2]);
    await castle.run("plan");
  });

  it("after a rebuild, which also binds an NFS volume again", async () => {
    await apply(EXTERNAL_VOLUME);
    await claimExternalVolume();
    await database.whileWriting(() => castle.run("rebuild", "--yes"));
    await database.expectIntact();
    await claimExternalVolume();
  });

  it("after down, and up from another computer", async () => {
    await database.whileWriting(() => castle.run("down", "--yes"));
    const other = await castle.elsewhere();
    onTestFinished(() => rm(other.folder, { recursive: true }));
    for (const name of ["config", `${castle.name}.secrets.age`])
      await cp(join(castle.folder, name), join(other.folder, name), { recursive: true });
    await other.run("up");
    database.castle = other;
    await database.expectIntact();
    expect(await database.findNode()).toBe(node);
    database.castle = castle;
  });

  it("from before a scheduled backup, after the loss of all disks and local files", async () => {
    await castle.spec(`${GROWN}backup: { to: s3://backups/fortress, schedule: "* * * * *" }\n`);
    await castle.run("up");
    database.acknowledged = await database.whileWriting(async () => {
      const rows = [...database.acknowledged];
      await waitForBackup();
      return rows;
    });
    const [backup] = await listBackups();
    expect(backup?.volumes).toMatchObject({
      held: [{ claim: CLAIM, hook: true }],
      missing: [],
      foreign: [{ claim: "default/photos" }],
    });
    expect((await castle.try("down", "--delete-volumes")).stderr).toContain(CLAIM);
    await castle.run("down", "--delete-volumes", "--yes");
    for (const name of [".castle", `${castle.name}.secrets.age`])
      await rm(join(castle.folder, name), { recursive: true });

    const restore = ["restore", backup?.name ?? "", "--allow-old", "--yes"];
    expect(await killCommand(castle, restore, "started storage")).toMatchObject({ at: "started storage" });
    expect((await castle.try("up")).stderr).toContain("castle restore");
    await castle.run(...restore);

    const rows = [...database.acknowledged];
    await database.expectIntact();
    const dump = await database.shell("cat /data/dump.sql");
    expect(rows.filter((id) => !dump.includes(id))).toEqual([]);
  });

  it("after a shift to other addresses and a restart, where the schedule goes on", async () => {
    await castle.run("shift", "--to=192.168.1.111", "--yes");
    await castle.run("lab", "down", "--keep-disks", "--yes");
    await castle.run("lab", "up");
    await database.expectIntact();
    await waitForBackup();
    expect((await listBackups())[0]?.volumes).toMatchObject({ held: [{ claim: CLAIM }], missing: [] });
  });
});
