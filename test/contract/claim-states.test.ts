import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, it, onTestFinished, vi } from "vitest";
import { type BackupVolumes, savedClaimShape } from "../../src/formats/backup/contents.ts";
import { backupFileName, volumesFileName } from "../../src/formats/backup/file-name.ts";
import { addLineage, nameHypervisor } from "../../src/formats/backup/origin.ts";
import { formatSidecars, type Proof } from "../../src/formats/backup/sidecars.ts";
import { writeProof } from "../../src/cluster/backup/files/stored-backups.ts";
import { formatClaims } from "../../src/cli/commands/adopt.run.ts";
import { documents } from "../../src/cli/documents.ts";
import { withKubernetesApi } from "../../src/cluster/secrets/access.ts";
import { openBackupStorage } from "../../src/cluster/backup/open-storage.ts";
import { examineData } from "../../src/cluster/examination/status/examine-data.ts";
import { examineCastle, openStatusSources } from "../../src/cluster/examination/status/examine.ts";
import { loadCastle } from "../../src/cluster/config/spec-file.ts";
import { describeHold } from "../../src/cluster/examination/checks/volume-holds.ts";
import { ON_NODE, ON_SHARE, type StubClaim, serveClaims } from "../fixtures/claims.ts";
import { fakeTerminal, castle as runCastle } from "../fixtures/cli-context.ts";
import { AT, healthyExamination } from "../fixtures/examination/healthy.ts";

vi.mock(import("../../src/cluster/secrets/access.ts"));
vi.mock(import("../../src/cluster/backup/loss/volume-record.ts"));
vi.mock(import("../../src/cluster/secrets/current-secrets.ts"));
vi.mock(import("../../src/cluster/examination/status/examine.ts"), async (load) => ({
  ...(await load()),
  examineCastle: vi.fn(),
  openStatusSources: vi.fn(),
}));

const DATA = { claim: "shop/data", volume: ON_NODE };
const FILMS = { claim: "media/films", volume: ON_SHARE };
const HELD = {
  claim: DATA.claim,
  node: "a",
  disk: "1",
  snapshot: "1",
  bytes: 1,
  files: 1,
  hook: false,
  consistency: { pointInTime: true },
};
const DECIDED = 'backup: { keep: 9, volumes: { include: ["*/*"], exclude: ["class:nfs"] } }';

/** A healthy cluster without `storage`. @param section without one, castle init writes castle.yaml */
async function prepare(claims: readonly StubClaim[], section?: string) {
  const cwd = await mkdtemp(join(tmpdir(), "castle-claims-"));
  onTestFinished(() => rm(cwd, { recursive: true }));
  const terminal = { cwd, now: () => AT };
  const run = (...words: string[]) => runCastle(terminal, ...words);
  if (section === undefined) await run("init", "--name", "fortress");
  else await writeFile(join(cwd, "castle.yaml"), `castle: fortress\nhypervisor: lab\n${section}`);
  const context = await loadCastle(fakeTerminal(terminal).context, "castle.yaml");
  const { backup } = context.castle;
  const server = await serveClaims(claims);
  const healthy = healthyExamination();
  vi.mocked(withKubernetesApi).mockImplementation((_context, _store, work) => work(server.api));
  vi.mocked(openStatusSources).mockResolvedValue(
    Object.assign(Object.create(null), { kubeconfig: server.kubeconfig }),
  );
  vi.mocked(examineCastle).mockImplementation(async () => ({
    ...healthy,
    castle: { ...healthy.castle, backup },
    ...(await examineData(context, { ...context, kubeconfig: server.kubeconfig, thorough: true })),
  }));
  const addBackup = async (hours: number, level?: Proof["level"], volumes?: Partial<BackupVolumes>) => {
    const storage = openBackupStorage(context);
    const taken = new Date(AT.getTime() - hours * 3_600_000);
    const name = backupFileName({ castle: "fortress", taken });
    const origin = addLineage({ cluster: "1", hypervisor: nameHypervisor(context.castle) });
    await mkdir(storage.description, { recursive: true });
    await storage.write(name, Buffer.from("backup"));
    for (const { snapshot } of volumes?.held ?? [HELD])
      await storage.write(`fortress.volumes/snapshots/${snapshot}`, Buffer.of());
    for (const [file, content] of formatSidecars(name, origin, {
      held: [HELD],
      missing: [],
      foreign: [],
      disks: [],
      ...volumes,
    }))
      await storage.write(file, content);
    if (level) await writeProof(storage, name, { sha256: "", at: taken.toISOString(), objects: 1, level });
    return join(storage.description, name);
  };
  const expectOutput = async (command: string, exit: number, ...texts: readonly (string | RegExp)[]) => {
    const result = await run(...command.split(" "));
    for (const text of texts) expect(result.stdout + result.stderr).toMatch(text);
    expect(result.exit ?? 0).toBe(exit);
  };
  const ask = async (command: string): Promise<unknown> =>
    JSON.parse((await run(...command.split(" "), "-o", "json")).stdout);
  return { server, addBackup, expectOutput, ask };
}

it("reports a claim until it has a backup, and a file share until the owner decides", async () => {
  const { addBackup, expectOutput } = await prepare([DATA, FILMS]);
  await expectOutput("health", 3, /Volume shop\/data: has no backup\n +→ castle backup/);
  await addBackup(3);
  await expectOutput("health", 3, /Volume media\/films: not protected.*\n.*backup.volumes.exclude/);
});

it("expects a recent backup without a backup section", async () => {
  const { addBackup, expectOutput } = await prepare([DATA], "");
  await addBackup(100);
  await expectOutput("health", 3, "has no backup from the last 26 hours");
  await expectOutput("volumes", 0, "backed up 4 days ago, not verified");
  await addBackup(3);
  await expectOutput("health", 0, "✓ All data");
});

it.each(["backup: off", "backup: false", "backup: { volumes: { exclude: [shop/*] } }"])(
  "expects no backup with %s",
  async (section) => {
    await (await prepare([DATA], section)).expectOutput("health", 0);
  },
);

it("expects a backup of a cluster without claims only if castle.yaml asks for one", async () => {
  await (await prepare([], "")).expectOutput("health", 0);
  const { expectOutput } = await prepare([], "backup: { maxAgeHours: 26 }");
  await expectOutput("health", 3, "has no backup of this cluster");
});

it("names a claim that include leaves out, even if it has an earlier copy", async () => {
  const { addBackup, expectOutput } = await prepare([DATA], "backup: { volumes: { include: [wiki/*] } }");
  await addBackup(3);
  await expectOutput("health", 3, "Volume shop/data: not protected");
  await expectOutput("volumes", 0, /local-path +not protected/, "backup.volumes.include");
});

it("shows each claim's state, and what the verified backup lacks", async () => {
  const more = [
    { ...DATA, claim: "shop/replica" },
    { ...DATA, claim: "wiki/new" },
    { claim: "wiki/unbound" },
  ];
  const { addBackup, expectOutput } = await prepare([DATA, FILMS, ...more], DECIDED);
  await addBackup(3, "data", { held: [{ ...HELD, covers: ["shop/replica"] }] });
  await expectOutput(
    "health",
    3,
    "wiki/new: has no backup",
    "lacks the data of media/films, wiki/new;",
    "started no cluster",
  );
  await expectOutput(
    "volumes",
    0,
    /films .* excluded/,
    /replica .* backed up 3 hours ago, verified \(data only\)/,
    /new .* not backed up yet/,
    /unbound .* pending/,
  );
});

it("warns of an old verification with exit code 0, and knows what that backup has", async () => {
  const { addBackup, expectOutput, ask } = await prepare([DATA], DECIDED);
  await addBackup(24 * 91, "cluster");
  for (const hours of [2, 3, 4, 5]) await addBackup(hours);
  await expectOutput("health", 0, "! No backup has been verified for 91 days");
  await expectOutput("volumes", 0, "2 hours ago, an earlier backup verified 91 days ago");
  expect(documents.CastleHealth.parse(await ask("health")).claims).toMatchObject([
    { protection: "backed-up", verified: { level: "cluster" } },
  ]);
});

it("shows the age of the last copy if the newest backup failed for a claim", async () => {
  const { addBackup, expectOutput } = await prepare([DATA], DECIDED);
  await addBackup(30, "cluster");
  await addBackup(3, undefined, { held: [], missing: [{ node: "a", claim: DATA.claim, reason: "" }] });
  await expectOutput("health", 3, "30 hours ago, verified; the newest backup could not read it");
});

it("reports a claim that has lost its data", async () => {
  const { addBackup, expectOutput } = await prepare([DATA], 'backup: { volumes: { include: ["*/*"] } }');
  await addBackup(30, "cluster", { held: [{ ...HELD, files: 900, bytes: 3e9 }] });
  await addBackup(3, "cluster", { held: [{ ...HELD, snapshot: "2" }] });
  await expectOutput("health", 3, /lost most of its data.*\n.*castle volumes restore shop\/data --from/);
  await expectOutput("volumes", 3, "most of its data was gone at its last backup; last copied 3 hours ago");
});

const CHANGED = { pointInTime: false, reason: "something else writes to it" };

it.each([
  [CHANGED, "not a point-in-time copy, because something else writes to it"],
  [undefined, "not known to be a point-in-time copy"],
])("only remarks on a copy with the record %j, until the next backup", async (consistency, remark) => {
  const { addBackup, expectOutput, ask } = await prepare([DATA], DECIDED);
  await addBackup(3, "cluster", { held: [{ ...HELD, consistency }] });
  for (const command of ["volumes", "health", "backup list"])
    await expectOutput(command, 0, new RegExp(`shop/data.*backed up.*${remark}`));
  expect(await ask("volumes")).toMatchObject({ volumes: [{ remark }], warnings: [] });
  expect(await ask("health")).toMatchObject({ healthy: true, claims: [{ remark }] });
  await addBackup(2, "cluster", {
    held: [{ ...HELD, snapshot: "2", consistency: { pointInTime: true, pausedMs: 9 } }],
  });
  await expectOutput("volumes", 0, /2 hours ago, verified$/m);
  await expectOutput("backup list", 0, /shop\/data: backed up$/m, /, 1 not (?:known to be )?point-in-time$/m);
  expect(JSON.stringify(await ask("health"))).not.toContain("point-in-time");
});

it("reports a database that was not copied at one moment, also if its backup is overdue", async () => {
  const { addBackup, expectOutput, ask } = await prepare([DATA], DECIDED);
  const consistency = { ...CHANGED, databases: ["SQLite"] };
  const advice = /backup of shop\/data may be corrupt.*castle.dev\/backup-stop: "true"/;
  await addBackup(30, "cluster", { held: [{ ...HELD, consistency }] });
  await expectOutput("health", 3, advice, "has no backup from the last 26 hours");
  await addBackup(3, "cluster", { held: [{ ...HELD, snapshot: "2", consistency }] });
  await expectOutput("health", 3, advice);
  await expectOutput("volumes", 3, advice, /shop\/data .*not a point-in-time copy of its SQLite database/);
  expect(await ask("volumes")).toMatchObject({
    volumes: [{ pointInTime: false, inconsistentDatabase: { message: expect.stringMatching(advice) } }],
  });
});

it("has no finding about the last copy of a database that is now excluded", async () => {
  const { addBackup, expectOutput } = await prepare([DATA], "backup: { volumes: { exclude: [shop/*] } }");
  await addBackup(3, "cluster", { held: [{ ...HELD, consistency: { ...CHANGED, databases: ["SQLite"] } }] });
  await expectOutput("volumes", 0, /excluded/);
  await expectOutput("health", 0);
});

it("does not call a claim backed up that was created again, or whose snapshot is gone", async () => {
  const { addBackup, expectOutput } = await prepare([{ ...DATA, metadata: { uid: "new" } }], DECIDED);
  const source = { storageClass: "local-path", method: "files" } as const;
  await addBackup(4, "cluster", { held: [{ ...HELD, source, claimUid: "old" }] });
  const recreated = "not backed up yet: the backups have only an earlier claim of this name";
  await expectOutput("volumes", 3, recreated);
  await expectOutput("health", 3, "shop/data was created again and may have started empty");
  const metadata = { uid: "new", annotations: { "castle.dev/checked": "1" } };
  const restored = await prepare([{ ...DATA, metadata }], DECIDED);
  await restored.addBackup(4, "cluster", { held: [{ ...HELD, source, claimUid: "old" }] });
  await restored.expectOutput("health", 0, recreated);
  const file = await restored.addBackup(3, "cluster", {
    held: [{ ...HELD, snapshot: "2", source, claimUid: "new" }],
  });
  await restored.expectOutput("volumes", 0, "backed up 3 hours ago, verified");
  await rm(join(dirname(file), "fortress.volumes"), { recursive: true });
  await restored.expectOutput("volumes", 3, "not backed up yet: its newest snapshot is missing");
  await restored.expectOutput("health", 3, "is missing from the repository");
});

it("does not take unreadable backups or claims for none", async () => {
  const withoutPlace = await prepare([DATA], DECIDED.replace("keep: 9", "to: castle.yaml"));
  await withoutPlace.expectOutput("volumes", 0, "unknown: the backups cannot be listed");
  await withoutPlace.expectOutput("health", 3, "? All data");
  const { addBackup, expectOutput, server } = await prepare([DATA], DECIDED);
  await writeFile(volumesFileName(await addBackup(3, "cluster")), "{");
  await expectOutput("volumes", 0, "unknown: the newest backup's list");
  server.close();
  await expectOutput("health", 3, "? All data", "? No volume waits");
});

it("reports a hold once, with its command", async () => {
  const heldBy = "castle volumes restore shop/data";
  const { expectOutput, ask } = await prepare([{ ...DATA, heldBy }], "");
  await expectOutput("health", 3, `→ ${heldBy}`);
  await expectOutput("volumes", 3, `→ ${heldBy}`);
  expect(documents.CastleVolumes.parse(await ask("volumes")).volumes).toMatchObject([
    { state: "unfinished", storageClass: "local-path" },
  ]);
});

it("says that a recovery hold waits for data", () => {
  expect(
    describeHold({
      claim: { namespace: "shop", name: "data" },
      command: "",
      recovery: {
        saved: savedClaimShape.parse({
          claim: { metadata: { namespace: "shop", name: "data" }, spec: {} },
          namespace: {},
        }),
      },
    }),
  ).toMatchObject({ message: expect.stringContaining("until its data is restored"), fix: "castle up" });
});

it("lists the file shares that need a decision after an adoption", async () => {
  const { ask } = await prepare([DATA, FILMS]);
  const { claims } = documents.CastleHealth.parse(await ask("health"));
  expect(formatClaims(claims).join("\n")).toMatch(
    /will copy.*\n.*shop\/data\n\n.*not protected.*\n.*media\/films: it is a file share/,
  );
});
