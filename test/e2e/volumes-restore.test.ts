import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { documents } from "../../src/cli/documents.ts";
import { STORAGE_NAMESPACE } from "../../src/manifests/platform/storage/layout.ts";
import { killCommand } from "../fixtures/kill-command.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { type S3Server, startS3Server } from "../fixtures/s3-server.ts";
import { CastleCommand, EVENTUALLY } from "./castle-command.ts";
import { stopAfterFailure } from "./one-castle.ts";

const RESTORE = ["restore", "newest", "--yes"];

describe.skipIf(!canRunLab)("a restore on a node that keeps its system disk", () => {
  let castle: CastleCommand;
  let s3: S3Server;

  const countBackups = async () =>
    (await castle.ask(documents.CastleBackups, "backup", "list")).backups.length;
  const listPods = () => castle.kubectl("-n", STORAGE_NAMESPACE, "get", "pods");

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-paused");
    s3 = await startS3Server();
    Object.assign(castle.env, s3.environment);
    await castle.spec(`storage: { size: 1GiB }
nodes: { controlPlanes: { count: 1, workloads: true }, workers: { count: 0 } }
backup: { to: "s3://backups/paused", schedule: "* * * * *", keep: 50 }
`);
    await castle.run("up", "--install-tools");
  });
  afterAll(() => Promise.all([castle.remove(), s3.stop()]));

  stopAfterFailure();

  it("neither provisions volumes nor takes a scheduled backup while it is unfinished", async () => {
    await expect.poll(countBackups, EVENTUALLY).toBeGreaterThan(0);
    expect(await killCommand(castle, RESTORE, "finished api")).toMatchObject({ at: "finished api" });
    const before = await countBackups();
    await expect.poll(listPods, EVENTUALLY).toMatch(/backup\S* +0\/1 +Error/);
    await expect.poll(listPods, EVENTUALLY).toMatch(/provisioner\S* +0\/2 /);
    expect(await countBackups()).toBe(before);
  });

  it("does both again once it has finished", async () => {
    await castle.run(...RESTORE);
    expect(await listPods()).toMatch(/provisioner\S* +2\/2 /);
    const before = await countBackups();
    await expect.poll(countBackups, EVENTUALLY).toBeGreaterThan(before);
  });
});
