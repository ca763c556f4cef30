import { watch } from "node:fs";
import { readFile, readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { documents } from "../../src/cli/documents.ts";
import { CastleCommand, EVENTUALLY } from "../e2e/castle-command.ts";
import { stopAfterFailure } from "../e2e/one-castle.ts";
import { testTeardown } from "../e2e/test-teardown.ts";
import { CLAIM, Database, expectError, listVolumes, THREE_NODES } from "../e2e/volumes/database.ts";
import { killAtSteps } from "../fixtures/kill-command.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { startS3Server } from "../fixtures/s3-server.ts";

const NAME = "t-restic";
const REPOSITORY = `data/castle/backups/${NAME}/${NAME}.volumes`;
const RESTORE = ["volumes", "restore", CLAIM, "--yes"];

describe.skipIf(!canRunLab)("the volume of a database", () => {
  let castle: CastleCommand;
  let database: Database;

  beforeAll(async () => {
    castle = await CastleCommand.prepare(NAME);
    await castle.spec(`${THREE_NODES}storage: { size: 1GiB }\n`);
    await castle.run("up", "--install-tools");
    database = new Database(castle);
    await database.create();
    await database.whileWriting(() => database.backUp());
  });
  afterAll(() => castle.remove());

  stopAfterFailure();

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
    await expectError(castle, "backup/damaged", ...RESTORE);
    await writeFile(join(folder, path), bytes);
    await database.expectIntact();
  });

  it("stays as it is if the disk has no room for the restore", async () => {
    await database.shell(
      "head -c $(($(df --output=avail /data | tail -1) - 20000))K /dev/zero >/data/filler",
    );
    await expectError(castle, "volume/disk-full", ...RESTORE);
    const { checks } = documents.CastleHealth.parse(
      JSON.parse((await castle.try("health", "-o", "json")).stdout),
    );
    expect(JSON.stringify(checks.flatMap(({ findings }) => findings))).toMatch(/data disk/i);
    await database.expectIntact();
    await database.shell("rm /data/filler");
  });

  it("is restored despite a kill at every step", async () => {
    expect(await killAtSteps(castle, RESTORE)).toContain("finished volume-stop");
    await database.expectStateOfBackup();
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
    const failure = expectError(castle, "backup/place", "backup", "--to=s3://backups");
    const readStatus = async () => (await s3.client.call("GET", `${NAME}.volumes/config`)).status;
    await expect.poll(readStatus, { ...EVENTUALLY, interval: 50 }).toBe(200);
    await s3.proxy.cut();
    await failure;
    await s3.proxy.reopen();
    const { name } = await database.backUp("--to=s3://backups");
    await castle.run(...RESTORE, `--from=s3://backups/${name}`);
    await database.expectStateOfBackup();
  });

  it("moves to another node despite a kill at every step", async () => {
    await database.backUp();
    const target = await database.findOtherNode();
    await database.whileWriting(() =>
      killAtSteps(castle, ["volumes", "move", CLAIM, "--to", target, "--yes"]),
    );
    await database.expectIntact();
    expect(await listVolumes(castle)).toMatchObject([{ node: target, state: "in-use" }]);
  });

  testTeardown(() => castle);
});
