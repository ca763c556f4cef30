import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, expect, test, vi } from "vitest";
import { castle, fakeTerminal } from "../../test/fixtures/cli-context.ts";
import * as backups from "../cluster/backup/find-backups.ts";
import * as infrastructure from "../cluster/hypervisor/infrastructure.ts";
import * as target from "../features/publish/publish-target.ts";
import * as machines from "../cluster/infrastructure/ledger/unlisted-machines.ts";
import * as edit from "../cluster/node/spec-edit.ts";
import * as take from "../cluster/backup/take/take-backup.ts";
import * as durable from "../cluster/secrets/durable-store.ts";
import * as upgrade from "../features/upgrade/run-upgrade.ts";
import * as verify from "../features/backup/verify/verify-backup.ts";
import * as plan from "../features/publish/publish-plan.ts";
import * as publish from "../features/publish/publish-site.ts";
import * as up from "../cluster/up/change-with-up.ts";
import { app } from "./app.ts";
import { findCommand, listCommands, listFlags } from "./command-line.ts";
import { completeWords } from "./completion.ts";
import { addEnvironmentFlags } from "./environment-flags.ts";

const requests: unknown[] = [];
const location = (place = "default") => ({ name: "backup", storage: { description: place } });

function record(request: unknown): never {
  requests.push(request);
  throw new Error("recorded");
}

function replace(module: object, name: string, replacement: (...args: never[]) => unknown): void {
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- a replacement returns only what the command reads
  vi.spyOn(module as Record<string, typeof replacement>, name).mockImplementation(replacement);
}

/** Replaces each operation by one that records what the command has asked of it. */
beforeEach(() => {
  type Flags = Record<string, string>;
  replace(backups, "findBackup", async (_, backup: string, place?: string) => location(`${place} ${backup}`));
  replace(backups, "openBackupStorage", (_, list) => record({ list }));
  replace(take, "takeBackup", async (_, { to, keep, keepDays }: Flags) => {
    requests.push({ take: [to, keep, keepDays] });
    return { ...location(to), taken: new Date(0), bytes: 1, objects: 1, removed: [] };
  });
  replace(take, "planBackup", (_, { to }: Flags) => record({ preview: to }));
  replace(verify, "verifyBackup", (_, { withoutLab, installTools, timeout }: Flags, { storage }: Flags) =>
    record({ verify: storage, withoutLab, installTools, timeout }),
  );
  replace(durable, "assertDurable", () => record("new secrets"));
  replace(infrastructure, "requireInfrastructure", async () => ({}));
  replace(upgrade, "runUpgrade", (_, { noVerify }: Flags) => record({ noVerify }));
  replace(up, "runChangeWithUp", (_, __, { plan }: { plan: (run: unknown) => unknown }) => plan({}));
  replace(machines, "assertMachinesListed", async () => {});
  replace(edit, "planShiftEdit", (_, __, request) => record(request));
  replace(target, "findSite", async () => ({ from: {} }));
  replace(target, "createPublishHost", () => ({}));
  replace(target, "openTarget", async () => ({}));
  replace(publish, "withSource", (_, __, work: () => unknown) => work());
  replace(plan, "planRelease", () => record("plan"));
  return () => vi.restoreAllMocks();
});

const cwd = mkdtempSync(join(tmpdir(), "castle-names-"));
beforeAll(() => castle({ cwd }, "init"));
afterAll(() => rmSync(cwd, { recursive: true }));

async function run(line: string) {
  const all = line.split(" ");
  const env = Object.fromEntries(
    all.filter((word) => word.startsWith("CASTLE_")).map((word) => word.split("=")),
  );
  const { words } = addEnvironmentFlags(app.root, all.slice(Object.keys(env).length), env);
  const result = await castle({ cwd }, ...words, "-o", "json");
  return { ...result, requests: requests.splice(0) };
}

const RANGE = "10.0.0.200-10.0.0.209";
const PAIRS = [
  ["backups --from there", "backup list --from there", [{ list: "there" }]],
  ["backup --verify newest", "backup verify", [{ verify: { description: "undefined newest" } }]],
  [
    "backup --verify old --to there --no-lab --install-tools --timeout 9",
    "backup verify old --from there --no-lab --install-tools --timeout 9",
    [
      {
        verify: { description: "there old" },
        withoutLab: "You passed --no-lab",
        installTools: true,
        timeout: 9000,
      },
    ],
  ],
  ["CASTLE_VERIFY=old backup", "backup verify old", [{ verify: { description: "undefined old" } }]],
  [
    "backup --prove --to there --keep 2 --keep-days 3",
    "backup verify --new --to there --keep 2 --keep-days 3",
    [{ take: ["there", 2, 3] }, { verify: { description: "there" } }],
  ],
  [
    "CASTLE_PROVE=1 backup",
    "backup verify --new",
    [{ take: [undefined, undefined, undefined] }, { verify: {} }],
  ],
  ["backup --prove --dry-run --to there", "backup verify --new --dry-run --to there", [{ preview: "there" }]],
  ["rebuild --new-identity", "rebuild --new-cluster-secrets", ["new secrets"]],
  ["CASTLE_NEW_IDENTITY=1 rebuild", "CASTLE_NEW_CLUSTER_SECRETS=1 rebuild", ["new secrets"]],
  [`shift --to 10.0.0.9 --pool ${RANGE}`, `shift --to 10.0.0.9 --address-range ${RANGE}`, [{ pool: RANGE }]],
  [
    `CASTLE_POOL=${RANGE} shift --to 10.0.0.9`,
    `shift --to 10.0.0.9 --address-range ${RANGE}`,
    [{ pool: RANGE }],
  ],
  ["upgrade --no-prove", "upgrade --no-verify", [{ noVerify: true }]],
  ["publish --plan", "publish --dry-run", ["plan"]],
  ["CASTLE_PLAN=1 publish --resume", "CASTLE_DRY_RUN=1 publish --resume", ["plan"]],
] as const;

test.each(PAIRS)("%s is %s", async (former, current, expected) => {
  const result = await run(current);
  expect(result).toMatchObject({ requests: expected });
  expect(await run(former)).toEqual(result);
});

test("castle apps is castle app list", () => {
  expect(findCommand(app.root, ["apps"])).toBeDefined();
  expect(findCommand(app.root, ["apps"])).toBe(findCommand(app.root, ["app", "list"]));
});

test("castle backup alone creates a backup and does not verify it", async () => {
  const { stdout, exit, requests: made } = await run("backup");
  expect([JSON.parse(stdout).kind, exit, made.length]).toEqual(["CastleBackup", 0, 1]);
});

test.each([
  "backup verify --new old",
  "backup verify --new --from there",
  "publish --dry-run --lock",
  "CASTLE_DRY_RUN=1 publish --dockerfile",
])("%s is refused", async (line) =>
  expect(await run(line)).toMatchObject({
    exit: 2,
    stdout: expect.stringContaining("command/usage"),
    requests: [],
  }),
);

const hiddenFlags = listCommands(app.root).flatMap(({ name, command }) =>
  listFlags(command).flatMap(({ flag, hidden }) => (hidden ? [[name.slice("castle ".length), flag]] : [])),
);
const complete = (...words: string[]) => completeWords(app, words, fakeTerminal({ cwd }).context);

test.each(hiddenFlags)("%s %s is compared above, and is not in help or completion", async (name, flag) => {
  expect(PAIRS.some(([former]) => former.startsWith(name) && former.includes(flag))).toBe(true);
  expect((await castle({ cwd }, name, "--help")).stdout).not.toContain(flag);
  const proposed = await complete(name, "--");
  expect(proposed).toContain("--file");
  expect(proposed).not.toContain(flag);
});

test("help and completion show one name for each command", async () => {
  expect((await castle({ cwd }, "--help")).stdout).not.toMatch(/^ +(apps|backups) /m);
  expect(await complete("")).not.toMatch(/^(apps|backups)\t/m);
  expect((await complete("backup", "")).match(/^\w+/gm)).toEqual([
    "list",
    "verify",
    "files",
    "extract",
    "prune",
    "move",
    "pin",
    "unpin",
  ]);
});
