import { rm } from "node:fs/promises";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { documents } from "../../src/cli/documents.ts";
import { STORAGE_NAMESPACE, volumePath } from "../../src/manifests/platform/storage/layout.ts";
import { buildReader } from "../fixtures/data/workloads.ts";
import { killCommand } from "../fixtures/kill-command.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { type S3Server, startS3Server } from "../fixtures/s3-server.ts";
import { CastleCommand, EVENTUALLY } from "./castle-command.ts";
import { Applications, type Data } from "./data/applications.ts";
import {
  createAdoptedCluster,
  FILE_APPS,
  openEmptyFolder,
  SETUP_TIMEOUT_MS,
  setSection,
} from "./data/clusters.ts";
import { stopAfterFailure } from "./one-castle.ts";
import { onTwin } from "./twin.ts";

const NAMES = FILE_APPS.map(({ name }) => name);
const FILE_CLAIMS = NAMES.map((name) => `apps/${name}`);
const CLAIMS = [...FILE_CLAIMS, "db/pg-1", "db/pg-1-wal", "db/pg-2", "db/pg-2-wal"].toSorted();
const EVERYTHING = { include: ["*/*"] };
const BUCKET = "s3://backups/data";
const RESTORE = ["restore", "newest", "--yes"];

describe.skipIf(!canRunLab)("an adopted cluster with CloudNativePG, local volumes, and a CSI driver", () => {
  let first: CastleCommand;
  let castle: CastleCommand;
  let s3: S3Server;
  let apps: Applications;
  let adoption: string;
  /** From just before the newest complete backup. */
  let saved: Data;

  const listBackups = async () => (await castle.ask(documents.CastleBackups, "backup", "list")).backups;
  const readStates = async () => {
    const { volumes } = await castle.ask(documents.CastleVolumes, "volumes");
    return Object.fromEntries(volumes.map(({ claim, protection }) => [claim, protection]));
  };
  const backUp = async (...flags: string[]) => {
    await apps.change();
    saved = await apps.read();
    return castle.ask(documents.CastleBackup, "backup", ...flags);
  };
  const readSavedState = (name: string) => {
    const path = `${volumePath({ namespace: "apps", name })}/state`;
    return castle.run("volumes", "restic", "--", "dump", `--tag=claim=apps/${name}`, "latest", path);
  };
  const move = (from: string, to: string) =>
    apps.runOnWorkers(`if [ -e ${from} ]; then mv -T ${from} ${to}; fi`);
  const readClaim = (name: string, field: string) =>
    castle.kubectl("-n", "apps", "get", `pvc/${name}`, `-o=jsonpath={.spec.${field}}`);

  beforeAll(async () => {
    first = castle = await CastleCommand.prepare("t-data");
    s3 = await startS3Server();
    Object.assign(castle.env, s3.environment);
    adoption = await createAdoptedCluster(castle);
    apps = new Applications(castle, NAMES);
    await apps.fill();
  }, SETUP_TIMEOUT_MS);
  afterAll(async () => {
    await Promise.all([castle.remove(), s3.stop()]);
    await rm(first.folder, { recursive: true, force: true });
  });

  stopAfterFailure();

  it("backs up and verifies every claim with the selection that adopt wrote", async () => {
    for (const claim of CLAIMS) expect(adoption).toContain(claim);
    expect(Object.values(await readStates())).not.toContain("backed-up");
    const { volumes, proof } = await backUp("verify", "--new");
    expect(volumes).toMatchObject({ missing: [], foreign: [] });
    const held = volumes?.held ?? [];
    expect(held.flatMap(({ claim, covers = [] }) => covers.concat(claim)).toSorted()).toEqual(CLAIMS);
    expect(held.filter(({ source }) => source?.method === "base-backup")).toHaveLength(1);
    expect(proof).toMatchObject({ proved: true, volumes: { failed: [] } });
    expect(proof?.volumes?.same).toEqual(expect.arrayContaining(held.map(({ claim }) => claim)));
    expect(await readStates()).toEqual(Object.fromEntries(CLAIMS.map((claim) => [claim, "backed-up"])));
  });

  it("stopped only the pods that ask for it, and ran the hooks", async () => {
    expect(await readSavedState("notes")).toBe("stopped");
    expect(await readSavedState("wiki")).toBe("flushed");
    expect(await readSavedState("vault")).toBe("running");
    await apps.expectData(saved);
    for (const name of NAMES) expect(await apps.shell(name, "cat state")).toBe("running");
  });

  it("distinguishes an excluded claim from an unprotected one", async () => {
    const volumes = { include: ["class:local-*", "db/*"], exclude: ["apps/wiki"] };
    await setSection(castle, "backup", { volumes });
    expect(await castle.run("backup")).toContain("apps/vault");
    expect(await readStates()).toMatchObject({
      "apps/photos": "backed-up",
      "apps/wiki": "excluded",
      "apps/vault": "unprotected",
    });
    expect((await castle.try("health")).stdout).toContain("apps/vault");
    await setSection(castle, "backup", { volumes: EVERYTHING });
  });

  it("fails only the volume whose folder is missing", async () => {
    const volume = await readClaim("photos", "volumeName");
    const folder = `/data/${volume}_apps_photos`;
    await move(folder, `${folder}.away`);
    const { exitCode, stdout } = await castle.try("backup", "-o", "json");
    await move(`${folder}.away`, folder);
    expect(exitCode).toBe(3);
    const { volumes } = documents.CastleBackup.parse(JSON.parse(stdout));
    expect(volumes?.missing).toMatchObject([{ claim: "apps/photos" }]);
    expect(volumes?.held.map(({ claim }) => claim).toSorted()).toEqual([
      "apps/notes",
      "apps/vault",
      "apps/wiki",
      "db/pg-1",
    ]);
  });

  it("restores single claims, but only with --yes", async () => {
    await backUp();
    const row = await apps.change();
    const changed = await apps.listFiles("photos");
    expect((await castle.try("volumes", "restore", "apps/photos")).stderr).toContain("--yes");
    expect(await apps.listFiles("photos")).toBe(changed);
    const former = await readClaim("wiki", "volumeName");
    for (const claim of FILE_CLAIMS)
      await castle.run(
        "volumes",
        "restore",
        claim,
        "--yes",
        ...(claim === "apps/wiki" ? ["--class=loop"] : []),
      );
    expect(await readClaim("wiki", "volumeName")).not.toBe(former);
    expect(await castle.kubectl("get", `pv/${former}`)).toContain("Released");
    await castle.kubectl("delete", `pv/${former}`);
    await apps.expectData({ ...saved, rows: [row] });
  });

  it("restores only the database", async () => {
    const row = await apps.change();
    const { files } = await apps.read();
    await castle.run("volumes", "restore", "db/pg-1", "--yes");
    await apps.expectData({ ...saved, files });
    expect(await apps.query("select id from rows")).not.toContain(row);
  });

  it.each([
    { name: "copy", storageClass: "local-path", flags: [] },
    { name: "moved", storageClass: "loop", flags: ["--class=loop"] },
  ])("restores a claim under another name into $storageClass", async ({ name, storageClass, flags }) => {
    const original = await apps.listFiles("photos");
    await castle.run("volumes", "restore", "apps/photos", `--as=apps/${name}`, ...flags, "--yes");
    expect(await readClaim(name, "storageClassName")).toBe(storageClass);
    await castle.kubectl("apply", "-f", await castle.file("reader.json", buildReader(name)));
    expect(await apps.listFiles(name)).toBe(saved.files["photos"]);
    expect(await apps.listFiles("photos")).toBe(original);
    const volume = await readClaim(name, "volumeName");
    await castle.kubectl("-n", "apps", "delete", `deployment/${name}`, `pvc/${name}`);
    await expect.poll(() => castle.kubectl("get", "pv"), EVENTUALLY).not.toContain(volume);
  });

  it("keeps newer data on the nodes through a restore", async () => {
    await backUp();
    await apps.change();
    const newer = await apps.read();
    expect(await castle.ask(documents.CastleRestored, ...RESTORE)).toMatchObject({ emptyClaims: [] });
    await apps.expectData(newer);
  });

  it("backs up the same claims to S3 from the schedule's Job", async () => {
    // Only on leap days, so that the test decides which backup is the newest.
    await setSection(castle, "backup", { to: BUCKET, schedule: "0 0 29 2 *", volumes: EVERYTHING });
    await castle.run("up", "--yes");
    await apps.change();
    saved = await apps.read();
    await castle.kubectl("-n", STORAGE_NAMESPACE, "create", "job", "now", "--from=cronjob/backup");
    const readJob = () => castle.kubectl("-n", STORAGE_NAMESPACE, "get", "job/now");
    const outcome = await vi.waitUntil(async () => /Complete|Failed/.exec(await readJob())?.[0], EVENTUALLY);
    expect(outcome).toBe("Complete");
    const [newest] = await listBackups();
    expect(newest?.volumes).toMatchObject({ missing: [], foreign: [] });
    expect(newest?.volumes?.held).toHaveLength(NAMES.length + 1);
  });

  it("returns from down --delete-volumes with one restore in an empty folder", async () => {
    const [newest] = await listBackups();
    await castle.run("down", "--delete-volumes", "--yes");
    apps.castle = castle = await openEmptyFolder(castle);
    const restored = await castle.ask(
      documents.CastleRestored,
      "restore",
      `${BUCKET}/${newest?.name}`,
      "--yes",
    );
    expect(restored).toMatchObject({ healthy: true, emptyClaims: [] });
    await apps.expectData(saved);
  });

  it("returns from rebuild", async () => {
    await backUp();
    await castle.run("rebuild", "--yes");
    await apps.expectData(saved);
  });

  it("starts no application empty while a killed restore is unfinished", async () => {
    await backUp();
    await castle.run("down", "--delete-volumes", "--yes");
    expect(await killCommand(castle, RESTORE, "finished api")).toMatchObject({ at: "finished api" });
    const { at } = await killCommand(castle, RESTORE, (line) => /^finished .*apps.photos/.test(line));
    expect(at).toBeDefined();
    expect(await apps.listEmptyStarts()).toEqual([]);
    await castle.run(...RESTORE);
    await apps.expectData(saved);
  });

  it("restores the files of a replaced worker, and keeps the other worker's newer files and rows", async () => {
    await backUp();
    await apps.change();
    const { files, rows } = await apps.read();
    const { node } = await apps.findInstance();
    await castle.run("replace", node, "--yes");
    const expected = FILE_APPS.map((app) => [app.name, (app.node === node ? saved.files : files)[app.name]]);
    await apps.expectData({ rows, files: Object.fromEntries(expected) });
  });

  it("keeps applications waiting after a rebuild until the backups can be read", async () => {
    await backUp();
    Object.assign(castle.env, { AWS_SECRET_ACCESS_KEY: "outdated" });
    expect((await castle.try("rebuild", "--yes")).stderr).toContain("volume/not-restored");
    Object.assign(castle.env, s3.environment);
    await castle.run("up");
    await apps.expectData(saved);
  });

  it("gives a twin every file, and the rows on both instances", { timeout: SETUP_TIMEOUT_MS }, async () => {
    await backUp();
    await castle.run("stop", "--yes");
    await onTwin(castle, async (twin) => {
      await twin.start();
      expect(twin.volumes.filter(({ reason }) => reason !== undefined)).toEqual([]);
      await new Applications({ home: twin.run.home.folder, folder: castle.folder }, NAMES).expectData(saved);
    });
  });
});
