import { mkdir, rm, writeFile } from "node:fs/promises";
import { beforeEach, expect, it } from "vitest";
import { z } from "zod";
import { createComputer, createRoot, FIRST, key, locate } from "../../../test/fixtures/checkouts.ts";
import { castle } from "../../../test/fixtures/cli-context.ts";
import { openSecretStore } from "../../cluster/secrets/secret-store.ts";
import { homeOf } from "../../formats/home/paths.ts";
import { assertNoCaRotation } from "../../cluster/infrastructure/ca-rotation.ts";
import { EMPTY_LEDGER, readLedger } from "../../cluster/infrastructure/ledger/ledger.ts";
import { assertUpMayResume, markRestoreFinished } from "../../cluster/infrastructure/ledger/unfinished.ts";
import { readProgress } from "../../features/rotate/progress.ts";
import {
  listRecorded,
  readProtection,
  readSavedProtection,
  SCHEDULE_SECRET,
} from "../../cluster/backup/take/protection.ts";
import { listAwaitedClaims } from "../../cluster/backup/restore/saved-claims.ts";
import { ensureGitAccess, readGitAccess } from "../../cluster/platform/gitops/git-access.ts";
import { readSavedMarks } from "../../features/adopt/saved-marks.ts";
import { Secret } from "../../support/secret.ts";
import { deriveRecipient } from "./age.ts";

beforeEach(createRoot);

async function open() {
  const computer = await createComputer("one");
  await computer.put(FIRST);
  const context = await computer.load();
  const run = { ...context, home: homeOf(context.folder, "fort"), store: openSecretStore(context) };
  return { computer, run };
}

type Run = Awaited<ReturnType<typeof open>>["run"];

const READERS = {
  "begun-restore": assertUpMayResume,
  "ca-rotation": assertNoCaRotation,
  "begun-rotation-s3": ({ store }: Run) => readProgress(store, "s3", z.object({ old: z.string() })),
};

it.each(Object.entries(READERS))(
  "an unreadable %s is refused until it is rolled back",
  async (name, read) => {
    const { computer, run } = await open();
    const [{ id }] = (await computer.run("history")).versions;
    for (const value of ['{"key":"hunter2', '{"key":"hunter2"}', "[]", "null"]) {
      await computer.put({ [name]: value });
      const error: unknown = await read(run).catch((thrown: unknown) => thrown);
      expect(error).toMatchObject({ code: "lifecycle/unfinished", message: expect.stringContaining(name) });
      expect(String(error)).not.toContain("hunter2");
    }
    expect(await computer.run(`rollback ${id} ${name} --yes`)).toMatchObject({ entries: [name] });
    await expect(read(run)).resolves.toBeUndefined();
  },
);

it("a restore or rebuild replaces the unreadable record of a restore", async () => {
  const { computer, run } = await open();
  await computer.put({ "begun-restore": "{" });
  await assertUpMayResume({ ...run, isRestore: true });
  await markRestoreFinished(run);
  await expect(assertUpMayResume(run)).resolves.toBeUndefined();
});

it("only a missing ledger is empty", async () => {
  const [missing, cut, folder] = [locate("missing"), locate("cut"), locate("folder")];
  await writeFile(cut, '{"version":1,"unfinished":');
  await mkdir(folder);
  expect(await readLedger({ ledger: missing })).toEqual(EMPTY_LEDGER);
  for (const ledger of [cut, folder])
    await expect(readLedger({ ledger })).rejects.toMatchObject({ code: "lifecycle/unfinished" });
});

const REPOSITORY = "https://git.example.org/fort.git";
const ENDPOINTS = { repository: { inside: REPOSITORY, outside: REPOSITORY } };
const signal = new AbortController().signal;
const ensureAccess = (run: Run, provided = {}) => ensureGitAccess({ ...run, signal }, ENDPOINTS, provided);

const REQUIRED = {
  "backup-settings": ({ store }: Run) => readSavedProtection(store),
  "gitops-credentials": ensureAccess,
  "gitops-read-token": ensureAccess,
  "handed-over-tags": readSavedMarks,
  "saved-claims": (run: Run) => listAwaitedClaims(run, undefined),
};

it.each(Object.entries(REQUIRED))("an unreadable %s is not taken for a missing one", async (name, read) => {
  const { computer, run } = await open();
  await computer.put({ "handed-over": "true" });
  const missing = await read(run);
  const [{ id }] = (await computer.run("history")).versions;
  await computer.put({ [name]: '{"key":"hunter2"}' });
  const error: unknown = await read(run).catch((thrown: unknown) => thrown);
  expect(error).toMatchObject({
    code: "secrets/unreadable",
    hint: expect.stringContaining(`castle secrets rollback VERSION ${name}`),
  });
  expect(String(error)).not.toContain("hunter2");
  expect(await computer.run(`rollback ${id} ${name} --yes`)).toMatchObject({ entries: [name] });
  expect(await read(run)).toEqual(missing);
});

it("new tokens replace unreadable ones, which do not stop the lock in Git", async () => {
  const { computer, run } = await open();
  await computer.put({ "gitops-credentials": "{", "gitops-read-token": "{" });
  const [token, readToken] = [new Secret("me:write"), new Secret("flux:read")];
  expect((await readGitAccess(run, ENDPOINTS, { token })).credentials).toBeDefined();
  await ensureAccess(run, { token, readToken });
  expect((await ensureAccess(run)).secret).toEqual({ username: "flux", password: "read" });
});

it("unreadable settings of the schedule do not stop a backup", async () => {
  const { computer, run } = await open();
  const recipient = await deriveRecipient(key);
  await computer.put({ "backup-settings": "{", "backup-recipients": recipient });
  expect(await listRecorded(run.store)).toEqual([recipient]);
});

it("the stored settings of 0.4.0 apply if those in the cluster are unreadable", async () => {
  const { computer, run } = await open();
  const s3 = { endpoint: "https://s3.example.org", region: "home", accessKey: "a", secretKey: "b" };
  const settings = { place: "s3://fort", s3, retention: { count: 30 }, recipient: "age1owner" };
  await computer.put({ "backup-settings": JSON.stringify(settings) });
  const body = { metadata: SCHEDULE_SECRET, data: { "settings.json": btoa("{") } };
  const api = { call: () => Promise.resolve({ status: 200, body, warnings: [] }) };
  expect(await readProtection(run.store, api, signal)).toEqual(settings);
});

it("a computer without a history can clear an unreadable record, and nothing else", async () => {
  const { computer, run } = await open();
  await computer.put({ "saved-claims": "{" });
  await rm(computer.home, { recursive: true });
  expect((await computer.run("history")).versions).toEqual([]);
  expect(await computer.run("rollback none --yes")).toMatchObject({ changed: false });
  expect(await computer.run("rollback none talos-secrets --yes")).toMatchObject({ code: "secrets/no-value" });
  expect(await computer.run("rollback none saved-claims")).toMatchObject({ code: "lifecycle/needs-yes" });
  expect(await computer.run("rollback none saved-claims --yes")).toMatchObject({ entries: ["saved-claims"] });
  expect(await listAwaitedClaims(run, undefined)).toEqual([]);
  expect(await computer.read()).toEqual({ ...FIRST, "saved-claims": "{}" });
  expect((await computer.run("history")).versions).toHaveLength(2);
});

it("a rollback says that it clears an entry which the version lacks", async () => {
  const { computer } = await open();
  const [{ id }] = (await computer.run("history")).versions;
  await computer.put({ "saved-claims": '{"claims":[]}', "value-A": "b" });
  const words = ["secrets", "rollback", id, "A", "saved-claims", "--dry-run"];
  const { stderr } = await castle({ cwd: computer.cwd, env: computer.env }, ...words);
  expect(stderr).toContain(`This clears saved-claims, which version ${id} does not have`);
});
