import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { canRunLab } from "../fixtures/parts.ts";
import { type S3Server, startS3Server } from "../fixtures/s3-server.ts";
import { CastleCommand } from "./castle-command.ts";
import { DATABASE_READY } from "./data/applications.ts";
import { ArchivedDatabase } from "./data/archived-database.ts";
import { SETUP_TIMEOUT_MS } from "./data/clusters.ts";
import { stopAfterFailure } from "./one-castle.ts";

const RECOVERY = { bootstrap: { recovery: { source: "archive" } } };
const RECOVERS = "CloudNativePG recovers it from its WAL archive s3://backups/wal/pg";
const LOSE = ["down", "--delete-volumes", "--yes"];
const RESTORE = ["volumes", "restore", "default/pg-1", "--yes"];

describe.skipIf(!canRunLab)("CloudNativePG with a WAL archive", () => {
  let castle: CastleCommand;
  let s3: S3Server;
  let pg: ArchivedDatabase;

  const plan = () => castle.try(...LOSE, "--dry-run");
  const succeed = async (...args: string[]) => {
    const { exitCode, stdout, stderr } = await castle.try(...args);
    expect(exitCode === 0 ? "" : stdout + stderr).toBe("");
    return stdout + stderr;
  };

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-wal");
    s3 = await startS3Server();
    pg = new ArchivedDatabase(castle, s3);
    await castle.spec(`nodes: { controlPlanes: { count: 1, workloads: true }, workers: { count: 0 } }
backup: { volumes: { include: ["*/*"] } }
`);
    await pg.startLab();
    await pg.define({});
    await vi.waitFor(() => pg.query("select 1"), DATABASE_READY);
    await pg.insert(1);
    await pg.backUp("first");
    await castle.run("backup");
    await pg.insert(2, 3);
  }, SETUP_TIMEOUT_MS);
  afterAll(() => Promise.all([castle.remove(), s3.stop()]));

  stopAfterFailure();

  it("is named in a plan while its Cluster would start empty", async () => {
    expect((await plan()).stdout).toContain("its Cluster has no bootstrap.recovery");
  });

  it("recovers its newest rows itself in a new cluster", async () => {
    const move = [{ op: "move", from: "/spec/bootstrap/initdb", path: "/spec/bootstrap/recovery" }];
    await castle.kubectl("patch", "cluster/pg", "--type=json", "-p", JSON.stringify(move));
    await pg.define(RECOVERY);
    const archive = await pg.listArchive();
    expect(await succeed(...LOSE)).toContain(RECOVERS);
    await succeed("up");
    expect(await pg.readRows()).toBe("1,2,3");
    await pg.insert(4);
    expect(await pg.listArchive()).toMatchObject(archive);
  });

  it("recovers its newest rows itself after a restore on a wiped node", async () => {
    await pg.backUp("second");
    await castle.run("backup");
    await pg.insert(5, 6);
    const archive = await pg.listArchive();
    await castle.run(...LOSE);
    expect(await succeed("restore", "newest", "--dry-run")).toContain(RECOVERS);
    expect(await succeed("restore", "newest", "--yes")).not.toContain("may have started empty");
    expect(await pg.readRows()).toBe("1,2,3,4,5,6");
    await pg.insert(7);
    expect(await pg.listArchive()).toMatchObject(archive);
  });

  it("gets castle's backup on request, and the archive still recovers every row", async () => {
    const archive = await pg.listArchive();
    expect(await succeed(...RESTORE)).toContain("starts a new timeline");
    expect(await pg.readRows()).toBe("1,2,3,4");
    await pg.insert(15, 16, 17);
    expect(await pg.listArchive()).toMatchObject(archive);
    expect(await pg.recoverRows()).toBe("1,2,3,4,5,6,7");
  });

  it("is named in a plan until the archive has a base backup of the restored data", async () => {
    expect((await plan()).stdout).toContain("no completed Backup of CloudNativePG has its current data");
    await pg.backUp("third");
    expect((await plan()).stdout).toContain(RECOVERS);
  });

  it("waits for the owner if it cannot recover, and then gets the files of its stopped instances", async () => {
    await pg.define({
      instances: 2,
      inheritedMetadata: { annotations: { "castle.dev/backup-stop": "true" } },
    });
    await pg.readRows("replica");
    await castle.run("backup");
    await pg.readRows();
    await pg.insert(18);
    const archive = await pg.listArchive();
    await castle.run(...LOSE);
    const { exitCode, stderr } = await castle.try("up", "--yes");
    expect([exitCode, stderr]).toEqual([1, expect.stringContaining("castle volumes restore default/pg-1")]);
    await castle.run(...RESTORE);
    expect(await pg.readRows()).toBe("1,2,3,4,15,16,17");
    await pg.insert(28);
    await expect.poll(() => pg.readRows("replica"), DATABASE_READY).toBe("1,2,3,4,15,16,17,28");
    expect(await pg.listArchive()).toMatchObject(archive);
    // With other compressions, barman-cloud would prefer such a file to the complete segment.
    expect(
      Object.keys(await pg.listArchive()).filter((key) => key.includes(".partial") && !(key in archive)),
    ).toEqual([]);
    expect(await pg.recoverRows()).toBe("1,2,3,4,15,16,17,18");
  });

  it("keeps every row through a rebuild, although it could not recover", async () => {
    await pg.insert(29);
    await succeed("rebuild", "--yes");
    expect(await pg.readRows()).toBe("1,2,3,4,15,16,17,28,29");
  });
});
