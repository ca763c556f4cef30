import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { mkdir, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from "vitest";
import { remove } from "../../../src/clients/kubernetes/model/read.ts";
import { PersistentVolumeClaims } from "../../../src/clients/kubernetes/model/storage.ts";
import * as podExec from "../../../src/clients/kubernetes/pod-exec.ts";
import { mountClaim } from "../../../src/cluster/backup/volumes/claims/mounts.ts";
import { TemporaryPods } from "../../../src/cluster/backup/volumes/claims/temporary-pods.ts";
import { deleteClaim } from "../../../src/cluster/volumes/persistent-volumes.ts";
import { type ApiServer, openApiServer } from "../../fixtures/api-server.ts";
import { canRunLab } from "../../fixtures/parts.ts";
import { execLocally } from "../backup/local-exec.ts";
import { DriverCluster, namespace, signal } from "./driver-cluster.ts";

let server: ApiServer;
const HOOK = { "castle.dev/backup-before": "true" };

const explain = (other: string) =>
  `pod family/app also writes to family/${other}, which was not copied at the same moment`;

function runHooksLocally(): void {
  vi.spyOn(podExec, "openExec").mockImplementation(async (_, command) => execLocally(command, { cwd: "/" }));
}

/** Keeps a transaction open until the test ends. */
async function openDatabase(file: string, journal: "delete" | "wal"): Promise<void> {
  await mkdir(dirname(file), { recursive: true });
  const sqlite = spawn("sqlite3", [file]);
  onTestFinished(() => void sqlite.kill());
  sqlite.stdin.write(`.output /dev/null
    pragma journal_mode=${journal}; create table t(v); insert into t values (1); begin; insert into t values (2);
.output
    select 'open';\n`);
  await once(sqlite.stdout, "data");
  expect(existsSync(`${file}-${journal === "wal" ? "wal" : "journal"}`)).toBe(true);
}

describe.skipIf(!canRunLab)("a backup of other drivers' claims", { timeout: 180_000 }, () => {
  beforeAll(async () => void (server = await openApiServer()), 120_000);
  afterAll(() => server.close(), 30_000);

  it.each([false, true])(
    "uses the running pod's mount if OpenEBS refuses another (claim deleted: %s)",
    async (isDeleted) => {
      const cluster = await DriverCluster.open(server);
      await cluster.addClaim("photos");
      const folder = await cluster.runPod("gallery", ["photos"]);
      // The running pod keeps the claim, and its data is worth all the more.
      if (isDeleted) await remove(cluster.api, PersistentVolumeClaims, { namespace, name: "photos", signal });
      cluster.refuse = () =>
        'MountVolume.SetUp failed for volume "pvc-1" : rpc error: code = Internal desc = verifyMount: device already mounted at [/var/lib/kubelet/pods/1]';
      expect(await cluster.backUp()).toMatchObject({
        held: [{ claim: "family/photos", files: 1 }],
        missing: [],
      });
      expect([...cluster.sources]).toEqual([expect.stringContaining(folder)]);
      // The refusal ends the wait, however long that may be.
      const pods = new TemporaryPods({ api: cluster.api, signal }, "backup");
      const request = {
        claim: { namespace, name: "photos" },
        node: undefined,
        isWritable: false,
        timeout: 86_400_000,
      };
      expect((await pods.during(() => mountClaim(pods, request))).via.bind.source).toContain(folder);
    },
  );

  it("does not miss claims that are deleted meanwhile, and copies the others of their pod", async () => {
    const cluster = await DriverCluster.open(server);
    for (const name of ["gone", "going", "first", "second", "broken"]) await cluster.addClaim(name);
    await cluster.runPod("gallery", ["first", "second"], HOOK);
    runHooksLocally();
    cluster.refuse = async (name) => {
      if (name === "first") return undefined;
      if (name === "broken") return 'path "/var/broken" does not exist';
      if (name === "going") await remove(cluster.api, PersistentVolumeClaims, { namespace, name, signal });
      else await deleteClaim(cluster.api, { namespace, name }, signal);
      return "failed to fetch PVC from API server";
    };
    expect(await cluster.backUp()).toMatchObject({
      held: [{ claim: "family/first", hook: true }],
      missing: [{ claim: "family/broken" }],
    });
    expect(cluster.warnings.toSorted()).toEqual(
      ["going", "gone", "second"].map((name) => expect.stringContaining(`family/${name} was deleted`)),
    );
  });

  it("on a data disk, leaves out VolSync's cache", async () => {
    const cluster = await DriverCluster.open(server);
    const spec = { storageClassName: "castle" };
    await cluster.addClaim("wiki", spec);
    await cluster.addClaim("volsync-src-wiki-cache", spec, {
      labels: { "app.kubernetes.io/created-by": "volsync" },
    });
    await openDatabase(join(cluster.folder("wiki"), "wiki.db"), "delete");
    await cluster.runPod("wiki", ["wiki"]);
    expect(await cluster.backUp({ hasDataDisk: true })).toMatchObject({
      held: [{ claim: "family/wiki" }],
      missing: [],
      foreign: [{ claim: "family/volsync-src-wiki-cache", excluded: true }],
    });
    expect(cluster.warnings).toEqual([]);
  });

  it("has open but idle SQLite databases as of one moment, without a pause or a warning", async () => {
    const cluster = await DriverCluster.open(server);
    const claims = ["journal", "wal", "hostile", "lookalike", "hooked", "unused"];
    for (const name of claims) await cluster.addClaim(name);
    const locate = (claim: string, file: string) => join(cluster.folder(claim), file);
    await openDatabase(locate("journal", "a/b/c/d/e/f/library"), "delete");
    await openDatabase(locate("wal", "data/db.sqlite3"), "wal");
    await openDatabase(locate("hostile", "-$(touch x) '\n\u001b[2J##[error]"), "wal");
    await writeFile(locate("lookalike", "Thumbs.db"), randomBytes(4096));
    for (const name of ["hooked", "unused"]) await openDatabase(locate(name, "app.db"), "wal");
    await cluster.runPod("app", claims.slice(0, 4));
    await cluster.runPod("careful", ["hooked"], HOOK);
    runHooksLocally();
    const { held } = await cluster.backUp();
    expect(held.map(({ consistency }) => consistency)).toEqual(claims.map(() => ({ pointInTime: true })));
    expect(cluster.warnings).toEqual([]);
  });

  it("names the databases in claims that one pod writes to, but that were read at different moments", async () => {
    const cluster = await DriverCluster.open(server);
    for (const name of ["hooked", "wiki", "apart"]) await cluster.addClaim(name);
    for (const name of ["wiki", "apart"])
      await openDatabase(join(cluster.folder(name), "-$(touch x) '\n\u001b[2J##[error]"), "wal");
    await cluster.runPod("careful", ["hooked"], HOOK);
    await cluster.runPod("app", ["hooked", "wiki"]);
    runHooksLocally();
    const { held } = await cluster.backUp();
    expect(Object.fromEntries(held.map(({ claim, consistency }) => [claim, consistency]))).toEqual({
      "family/apart": { pointInTime: true },
      "family/hooked": { pointInTime: false, reason: explain("wiki"), databases: [] },
      "family/wiki": { pointInTime: false, reason: explain("hooked"), databases: ["SQLite"] },
    });
    expect(cluster.warnings).toEqual([
      expect.stringMatching(/^The backup of family\/wiki may be corrupt: .* castle.dev\/backup-stop/),
    ]);
  });
});
