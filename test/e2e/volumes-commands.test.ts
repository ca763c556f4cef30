import { watch } from "node:fs";
import { readFile, readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { documents } from "../../src/cli/documents.ts";
import { killAtEveryStep } from "../fixtures/kill-command.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { startS3Server } from "../fixtures/s3-server.ts";
import { CastleCommand, EVENTUALLY } from "./castle-command.ts";
import { stopAfterFailure } from "./one-castle.ts";
import { testTeardown } from "./test-teardown.ts";
import { CLAIM, Database, THREE_NODES } from "./volumes/database.ts";

const NAME = "t-volumes";
const REPOSITORY = `${NAME}.backups/${NAME}.volumes`;
const RESTORE = ["volumes", "restore", CLAIM, "--yes"];

describe.skipIf(!canRunLab)("the volume of a database", () => {
  let castle: CastleCommand;
  let database: Database;
  let backedUp: string[];

  const listVolumes = async () => (await castle.ask(documents.CastleVolumes, "volumes")).volumes;
  const expectError = async (code: string, ...args: string[]) =>
    expect((await castle.try(...args, "-o", "json")).stdout).toContain(`"code": "${code}"`);
  const findOtherNode = async () => `${NAME}-worker-${(await database.findNode()).endsWith("1") ? 2 : 1}`;

  async function backUp(...flags: string[]) {
    backedUp = [...database.acknowledged];
    const backup = await castle.ask(documents.CastleBackup, "backup", ...flags);
    await database.insert();
    return backup;
  }

  async function expectStateOfBackup(): Promise<void> {
    const newer = database.acknowledged.at(-1) ?? "";
    database.acknowledged = [...backedUp];
    expect((await database.expectIntact()).has(newer)).toBe(false);
  }

  beforeAll(async () => {
    castle = await CastleCommand.prepare(NAME);
    await castle.spec(`${THREE_NODES}storage: { size: 1GiB }\n`);
    await castle.run("up", "--install-tools");
    database = new Database(castle);
    await database.create();
  });
  afterAll(() => castle.remove());

  stopAfterFailure();

  it("outlives a claim that Flux prunes, and is not replaced while its node is cordoned", async () => {
    const node = await database.findNode();
    await castle.run("app", "remove", "db", "--yes");
    expect(await listVolumes()).toMatchObject([{ claim: CLAIM, node, state: "no-claim" }]);
    await castle.kubectl("cordon", node);
    await database.deploy();
    await expect.poll(() => castle.kubectl("-n", "db", "get", "pvc"), EVENTUALLY).toContain("Bound");
    await castle.kubectl("uncordon", node);
    await database.expectIntact();
  });

  it("is backed up and proved while the database writes", async () => {
    const { name, proof } = await database.whileWriting(() => backUp("--prove"));
    expect(proof).toMatchObject({ proved: true, volumes: { same: [CLAIM], failed: [] } });
    expect(await listVolumes()).toMatchObject([{ state: "in-use", backup: { name } }]);
    const dump = await castle.run(
      "volumes",
      "restic",
      "--",
      "dump",
      "latest",
      `/var/mnt/castle/volumes/${CLAIM}/dump.sql`,
    );
    expect(backedUp.filter((id) => !dump.includes(id))).toEqual([]);
  });

  it("stays as it is if a pack of the backup is damaged", async () => {
    const folder = join(castle.folder, REPOSITORY, "data");
    const paths = (await readdir(folder, { recursive: true })).filter((path) => path.includes("/"));
    const packs = await Promise.all(
      paths.map(async (path) => ({ path, bytes: await readFile(join(folder, path)) })),
    );
    const { path, bytes } = packs.reduce((one, other) =>
      one.bytes.length > other.bytes.length ? one : other,
    );
    await writeFile(join(folder, path), Buffer.from(bytes).fill(0, 1000, 1100));
    await expectError("backup/damaged", ...RESTORE);
    await writeFile(join(folder, path), bytes);
    await database.expectIntact();
  });

  it("stays as it is if the disk has no room for the restore", async () => {
    await database.shell(
      "head -c $(($(df --output=avail /data | tail -1) - 20000))K /dev/zero >/data/filler",
    );
    await expectError("volume/disk-full", ...RESTORE);
    const { checks } = documents.CastleHealth.parse(
      JSON.parse((await castle.try("health", "-o", "json")).stdout),
    );
    expect(JSON.stringify(checks.flatMap(({ findings }) => findings))).toMatch(/data disk/i);
    await database.expectIntact();
    await database.shell("rm /data/filler");
  });

  it("is restored despite a kill at every step", async () => {
    expect(await killAtEveryStep(castle, RESTORE)).toContain("finished volume-stop");
    await expectStateOfBackup();
  });

  it("is backed up despite kills, and never stays frozen", async () => {
    // restic takes its lock while the database is frozen.
    const locks = watch(join(castle.folder, REPOSITORY, "locks"));
    const reading = castle.start("backup");
    locks.on("change", () => reading.kill("SIGKILL"));
    expect((await reading).signal).toBe("SIGKILL");
    locks.close();
    await database.insert();
    for (const step of ["Volumes backed up", "Backup stored", "Unused volume snapshots"]) {
      const backup = castle.start("backup", "--keep=1");
      backup.stderr.on("data", (text) => String(text).includes(step) && backup.kill("SIGKILL"));
      expect((await backup).signal).toBe("SIGKILL");
      await database.insert();
    }
    await castle.run("backup", "--keep=1");
    await castle.run("volumes", "restic", "--", "check", "--read-data", "--no-lock");
  });

  it("is backed up to an S3 server that went away and came back", async () => {
    const s3 = await startS3Server();
    onTestFinished(() => s3.stop());
    Object.assign(castle.env, s3.environment);
    const failure = expectError("backup/place", "backup", "--to=s3://backups");
    const readStatus = async () => (await s3.client.call("GET", `${NAME}.volumes/config`)).status;
    await expect.poll(readStatus, { ...EVENTUALLY, interval: 50 }).toBe(200);
    await s3.proxy.cut();
    await failure;
    await s3.proxy.reopen();
    const { name } = await backUp("--to=s3://backups");
    await castle.run(...RESTORE, `--from=s3://backups/${name}`);
    await expectStateOfBackup();
  });

  it("moves to another node despite a kill at every step", async () => {
    await backUp("--prove");
    const target = await findOtherNode();
    await database.whileWriting(() =>
      killAtEveryStep(castle, ["volumes", "move", CLAIM, "--to", target, "--yes"]),
    );
    await database.expectIntact();
    expect(await listVolumes()).toMatchObject([{ node: target, state: "in-use" }]);
  });

  it("keeps its newer data and its new node when the cluster is restored", async () => {
    await castle.run("restore", "newest", "--yes");
    await database.expectIntact();
  });

  it("is overwritten by a restore on request", async () => {
    await castle.run("restore", "newest", "--yes", "--overwrite-volumes");
    await expectStateOfBackup();
  });

  it("keeps its node from being removed, until it is deleted by name", async () => {
    await castle.run("volumes", "move", CLAIM, "--to", `${NAME}-worker-2`, "--yes");
    await database.expectIntact();
    await expectError("volume/in-use", "volumes", "delete", CLAIM, "--yes");
    await castle.run("app", "remove", "db", "--yes");
    await expectError("volume/node-has-data", "scale", "--workers=1", "--yes");
    await castle.run("volumes", "delete", CLAIM, "--yes");
    await castle.run("scale", "--workers=1", "--yes");
    expect(await castle.ask(documents.CastleVolumes, "volumes")).toMatchObject({
      volumes: [],
      disks: [{ node: `${NAME}-worker-1` }],
    });
  });

  testTeardown(() => castle);
});
