import { cp, rm } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { documents } from "../../src/cli/documents.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { type S3Server, startS3Server } from "../fixtures/s3-server.ts";
import { CastleCommand, EVENTUALLY } from "./castle-command.ts";
import { stopAfterFailure } from "./one-castle.ts";
import { createClaim, runOnVolume } from "./volumes/small-volume.ts";

const NODES = "nodes: { controlPlanes: { count: 1 }, workers: { count: 1 } }\nstorage: { size: 1GiB }\n";
const BACKUP = 'backup: { to: s3://backups/trust, schedule: "0 3 * * *", keep: 5 }\n';
/** Only a warning, because castle might run in that network. */
const FIREWALL = `talos:
  patches:
    - { apiVersion: v1alpha1, kind: NetworkDefaultActionConfig, ingress: block }
    - apiVersion: v1alpha1
      kind: NetworkRuleConfig
      name: apid
      portSelector: { ports: [50000], protocol: tcp }
      ingress: [{ subnet: 192.0.2.0/24 }]
`;

describe.skipIf(!canRunLab)("a cluster with data that matters", () => {
  let castle: CastleCommand;
  let s3: S3Server;

  async function expectRefusal(code: string, text: string, command = "up", ...flags: string[]) {
    const { stdout } = await castle.try(command, ...flags, "-o", "json");
    expect(JSON.parse(stdout)).toMatchObject({ code, message: expect.stringContaining(text) });
  }

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-trust");
    s3 = await startS3Server();
    Object.assign(castle.env, s3.environment);
    await castle.spec(NODES + BACKUP);
  });
  afterAll(() => Promise.all([castle.remove(), s3.stop()]));

  stopAfterFailure();

  it("can be managed from another machine with the files that castle up says to keep", async () => {
    const { recovery = [] } = await castle.ask(documents.CastleRaised, "up", "--install-tools");
    const kept = [join("config", "castle", "identity"), "castle.yaml", "t-trust.secrets.age"];
    expect(recovery).toEqual([...kept, "s3://backups/trust"].map((item) => expect.stringContaining(item)));
    expect(await castle.run("up")).not.toContain("To recover");
    await createClaim(castle);
    await runOnVolume(castle, "echo photo >file");
    const other = await castle.elsewhere();
    onTestFinished(() => rm(other.folder, { recursive: true }));
    for (const file of kept) await cp(join(castle.folder, file), join(other.folder, file));
    Object.assign(other.env, s3.environment);
    await other.run("up");
    await other.run("backup");
    expect(await runOnVolume(other, "cat file")).toBe("photo");
  });

  it("is not deleted by a dry run from the environment", async () => {
    Object.assign(castle.env, { CASTLE_DRY_RUN: "1", CASTLE_YES: "1" });
    const { stdout, stderr } = await castle.try("down");
    Object.assign(castle.env, { CASTLE_DRY_RUN: "", CASTLE_YES: "" });
    expect(stderr).toContain("CASTLE_YES (--yes), CASTLE_DRY_RUN (--dry-run)");
    expect(stdout).toMatch(/^This would delete .*t-trust-worker-1: VM \d+ on pve/);
    await castle.run("status");
  });

  it("keeps its schedule when a stale checkout is applied", async () => {
    await castle.spec(NODES);
    await expectRefusal("lifecycle/needs-yes", "stop the scheduled backups to s3://backups/trust");
    await castle.spec(NODES + BACKUP.replace("/trust", "/old"));
    await expectRefusal("lifecycle/needs-yes", "send scheduled backups to s3://backups/old");
    await castle.spec(NODES + BACKUP);
    expect(await castle.try("plan")).toMatchObject({ exitCode: 0 });
  });

  it("reverts a firewall that blocks the Talos API", async () => {
    await castle.spec(NODES + BACKUP + FIREWALL);
    await expectRefusal("lifecycle/not-applied", "runs its previous configuration again");
    await castle.spec(NODES + BACKUP);
    expect(await castle.try("plan")).toMatchObject({ exitCode: 0 });
  });

  it("asks before it replaces a lost etcd, and finds the volume again", async () => {
    await castle.talosctl("-n", "192.168.1.211", "reset", "--graceful=false", "--wait=false");
    await expect.poll(() => castle.run("lab", "status"), EVENTUALLY).toContain("stopped");
    await expectRefusal("lifecycle/needs-yes", "t-trust-worker-1 had joined the cluster");
    await castle.run("up", "--yes");
    await createClaim(castle);
    expect(await runOnVolume(castle, "cat file")).toBe("photo");
  });

  it("keeps pods waiting while their data is only in a backup", async () => {
    await castle.run("down", "--yes", "--delete-volumes");
    Object.assign(castle.env, { AWS_ACCESS_KEY_ID: "revoked" });
    await expectRefusal("lifecycle/needs-yes", "their data is only in a backup", "rebuild", "--yes");
    Object.assign(castle.env, s3.environment);
    expect(await castle.run("up")).toContain("No data disk holds notes/data");
    await createClaim(castle);
    await castle.kubectl("-n", "notes", "wait", "pvc/data", "--for=jsonpath={.status.phase}=Bound");
    await castle.run("volumes", "restore", "notes/data");
    expect(await runOnVolume(castle, "cat file")).toBe("photo");
  });

  it("also keeps them waiting if another command creates the cluster", async () => {
    await castle.run("down", "--yes", "--delete-volumes");
    await castle.run("lab", "up");
    expect(await castle.run("shift", "--to=192.168.1.111", "--yes")).toContain(
      "No data disk holds notes/data",
    );
  });

  it("verifies an existing backup without taking another", async () => {
    await castle.run("down", "--yes");
    await castle.run("backup", "verify");
    expect((await castle.ask(documents.CastleBackups, "backup", "list")).backups).toMatchObject([
      { proved: expect.any(String) },
    ]);
  });
});
