import { expect, it } from "vitest";
import { formatDrill, toVerificationData } from "../../src/cli/commands/backup-output.ts";
import { deriveRecipient } from "../../src/clients/secrets/age.ts";
import { sealBackup } from "../../src/cluster/backup/files/archive.ts";
import { findExpired } from "../../src/cluster/backup/files/retention.ts";
import {
  findLevel,
  readBackups,
  removeBackup,
  writeProof,
} from "../../src/cluster/backup/files/stored-backups.ts";
import { listWithinTimeout, summarizeBackups } from "../../src/cluster/backup/find-backups.ts";
import { openBackupStorage } from "../../src/cluster/backup/open-storage.ts";
import { loadUserIdentity } from "../../src/cluster/secrets/secret-store.ts";
import { isVerified, verifyBackup } from "../../src/features/backup/verify/verify-backup.ts";
import { judgeHealth } from "../../src/cluster/examination/health.ts";
import { OWN_ORIGIN, onDay, openCheckout } from "../fixtures/checked-out-cluster.ts";
import { castle } from "../fixtures/cli-context.ts";
import { healthyExamination } from "../fixtures/examination/healthy.ts";
import { encodeKeys } from "../fixtures/simulation/world/snapshot.ts";

const SNAPSHOT = encodeKeys([{ key: "/registry/configmaps/shop/settings", value: "{}", revision: 1 }]);

async function openLocation() {
  const { context, addBackup } = await openCheckout();
  const storage = openBackupStorage(context);
  const add = async (day: number, origin = OWN_ORIGIN) => {
    const name = await addBackup(day, { origin });
    const about = {
      authority: "",
      talos: "v1.14.1",
      kubernetes: "v1.37.3",
      etcd: { revision: "1", objects: 1 },
    };
    const manifest = {
      format: 1,
      castle: "fort",
      cluster: origin.cluster,
      taken: onDay(day).toISOString(),
      ...about,
    } as const;
    const configuration = { spec: context.text, files: new Map(), secrets: new Map() };
    const recipient = await deriveRecipient(await loadUserIdentity(context));
    await storage.write(name, await sealBackup({ manifest, snapshot: SNAPSHOT, configuration }, recipient));
    return name;
  };
  const addDrilled = async (day: number, passed: boolean, origin = OWN_ORIGIN) => {
    const [backup, at] = [await add(day, origin), onDay(day).toISOString()];
    const drill = { backup, at, passed, total: 3, others: ["Cluster db/pg"] };
    await writeProof(storage, backup, { sha256: "", at, level: "cluster", objects: 1, drill });
    return backup;
  };
  const verify = (name: string) =>
    verifyBackup(context, { installTools: false, withoutLab: "--no-lab" }, { storage, name });
  const checkHealth = async () => {
    const backups = summarizeBackups(await listWithinTimeout(context, 3, { forClaims: true }), []);
    const healthy = healthyExamination();
    const { checks } = judgeHealth({
      ...healthy,
      at: onDay(9),
      castle: { ...healthy.castle, backup: { volumes: { include: ["*/*"] }, maxAgeHours: 999 } },
      backups,
    });
    return checks.find(({ id }) => id === "backup-age");
  };
  const run = (...words: string[]) => castle({ cwd: context.cwd, env: context.env }, "backup", ...words);
  return { storage, add, addDrilled, verify, checkHealth, run };
}

it("health shows a drill, and names the applications that it did not start", async () => {
  const { addDrilled, checkHealth } = await openLocation();
  await addDrilled(1, true);
  expect(await checkHealth()).toMatchObject({
    verdict: "healthy",
    title: expect.stringMatching(/; 2 of 3 applications started with their data on 2026-01-01$/),
    note: "the last drill did not start these with their data: Cluster db/pg",
  });
});

it("a failed drill is a finding until a later one passes, also after its backup has expired", async () => {
  const { storage, add, addDrilled, verify, checkHealth } = await openLocation();
  const failed = await addDrilled(1, false);
  await addDrilled(2, true, { ...OWN_ORIGIN, hypervisor: "lab:copy" });
  await verify(await add(3));
  await removeBackup(storage, failed);
  expect((await checkHealth())?.findings).toMatchObject([
    { object: failed, fix: "castle backup verify --apps" },
  ]);
  await addDrilled(4, true);
  expect((await checkHealth())?.findings).toEqual([]);
});

it("only a backup that has passed has the level apps, and the newest of them does not expire", async () => {
  const { storage, add, addDrilled, verify, run } = await openLocation();
  const [oldest, passed] = [await addDrilled(1, true), await addDrilled(2, true)];
  await addDrilled(3, false);
  await verify(await add(4));
  const backups = await readBackups(storage, "fort");
  expect(backups.map(findLevel)).toEqual(["data", "cluster", "apps", "apps"]);
  expect(findExpired(backups, { count: 1 }, onDay(9)).map(({ name }) => name)).toEqual([oldest]);
  expect((await run("list")).stdout).toMatch(/\(data only\).*\(drill failed\).*\(applications\)/s);
  await verify(passed);
  expect(JSON.parse((await run("list", "-o", "json")).stdout).backups[2]).toMatchObject({
    name: passed,
    level: "apps",
  });
});

it.each([[[]], [["--no-lab"]]])("--apps %j does not fall back to a lower level", async (flags) => {
  const { storage, add, run } = await openLocation();
  await add(1);
  expect(await run("verify", "--apps", ...flags)).toMatchObject({
    exit: 1,
    stderr: expect.stringContaining("--apps needs a lab"),
  });
  expect(await readBackups(storage, "fort")).toMatchObject([{ proof: undefined }]);
});

it("the result leads with the count, and fails for a database that did not start", () => {
  const blog = { name: "Deployment web/blog", outcome: "started", fails: false } as const;
  const cache = {
    name: "Deployment web/cache",
    outcome: "empty",
    fails: false,
    reason: "it is excluded",
  } as const;
  const database = {
    name: "Cluster db/pg",
    outcome: "failed",
    fails: true,
    reason: "CrashLoopBackOff",
  } as const;
  const passed = {
    level: "cluster",
    objects: 1,
    claims: [],
    difference: { same: 1, missing: [], changed: [], added: [] },
    served: { kinds: 1, objects: 1, refused: [], unseen: [] },
    applications: [blog, cache],
  } as const;
  const failed = { ...passed, applications: [blog, cache, database] };
  expect(formatDrill(failed)).toEqual([
    "1 of 3 applications started with their data; the drill failed",
    "  ! Deployment web/cache started without data: it is excluded",
    "  ✗ Cluster db/pg did not start: CrashLoopBackOff",
  ]);
  expect([passed, failed].map((one) => [isVerified(one), toVerificationData(one).level])).toEqual([
    [true, "apps"],
    [false, "cluster"],
  ]);
});
