import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, expect, test, vi } from "vitest";
import { castle, fakeTerminal } from "../../test/fixtures/cli-context.ts";
import * as backups from "../cluster/backup/find-backups.ts";
import * as storages from "../cluster/backup/open-storage.ts";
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
  replace(storages, "openBackupStorage", (_, list) => record({ list }));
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

test.each([
  ["backup list --from there", [{ list: "there" }]],
  ["backup verify", [{ verify: { description: "undefined newest" } }]],
  [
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
  [
    "backup verify --new --to there --keep 2 --keep-days 3",
    [{ take: ["there", 2, 3] }, { verify: { description: "there" } }],
  ],
  ["backup verify --new", [{ take: [undefined, undefined, undefined] }, { verify: {} }]],
  ["backup verify --new --dry-run --to there", [{ preview: "there" }]],
  ["rebuild --new-cluster-secrets", ["new secrets"]],
  ["CASTLE_NEW_CLUSTER_SECRETS=1 rebuild", ["new secrets"]],
  [`shift --to 10.0.0.9 --address-range ${RANGE}`, [{ pool: RANGE }]],
  ["upgrade --no-verify", [{ noVerify: true }]],
  ["publish --dry-run", ["plan"]],
  ["CASTLE_DRY_RUN=1 publish --resume", ["plan"]],
])("%s reaches its operation", async (line, expected) => {
  expect(await run(line)).toMatchObject({ requests: expected });
});

test("castle backup alone creates a backup and does not verify it", async () => {
  const { stdout, exit, requests: made } = await run("backup");
  expect([JSON.parse(stdout).kind, exit, made.length]).toEqual(["CastleBackup", 0, 1]);
});

test.each([
  "backup --no-lab",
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

test("completion proposes the subcommands of backup, but not its default command", async () => {
  expect((await completeWords(app, ["backup", ""], fakeTerminal({ cwd }).context)).match(/^\w+/gm)).toEqual([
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
