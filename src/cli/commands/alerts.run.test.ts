import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { parse } from "yaml";
import { SCHEDULE } from "../../../test/fixtures/alert-spec.ts";
import { castle } from "../../../test/fixtures/cli-context.ts";
import { serveOnLoopback } from "../../../test/fixtures/loopback-server.ts";
import { PROXMOX_SPEC } from "../../../test/fixtures/proxmox-spec.ts";
import { documentShape } from "../documents.ts";

async function run(sections: string, ...words: string[]) {
  const cwd = await mkdtemp(join(tmpdir(), "castle-alerts-"));
  onTestFinished(() => rm(cwd, { recursive: true }));
  await writeFile(join(cwd, "castle.yaml"), PROXMOX_SPEC + sections);
  return castle({ cwd }, "alerts", ...words);
}

it("refuses to pass if nobody would be notified", async () => {
  const { exit, stdout } = await run(`backup: { ${SCHEDULE} }`, "test", "-o", "json");
  expect([exit, JSON.parse(stdout).code]).toEqual([2, "platform/no-receiver"]);
});

it("claims nothing about the cluster if only castle.yaml has been read", async () => {
  const { stderr } = await run(`backup: { ${SCHEDULE} }`, "test");
  expect(stderr).toMatch(/castle.yaml has no ping[^]*git pull/);
});

it("lists its tests in a dry run, without a cluster", async () => {
  const sections = `backup: { ${SCHEDULE}, metrics: true, ping: "http://127.0.0.1:1/a" }
monitoring: { prometheus: true, webhook: secret, heartbeat: "http://127.0.0.1:1/b", receivers: { ntfy: "http://127.0.0.1:1/c" } }`;
  const { stdout } = await run(sections, "test", "--dry-run", "-o", "json");
  const names = ["prometheus", "webhook", "ntfy", "heartbeat", "your prometheus", "alertmanager", "ping"];
  expect(documentShape("AlertTest").parse(JSON.parse(stdout))).toMatchObject({
    dryRun: true,
    results: names.map((name) => ({ name, state: "planned" })),
  });
});

it.each([
  ["", 'receivers: { ntfy: "http://127.0.0.1:1/a" }', /ntfy +failed[^]*set backup.schedule/],
  [SCHEDULE, "webhook: secret", /webhook +failed[^]*use monitoring.receivers.webhook/],
  [SCHEDULE, 'receivers: { email: { to: a@b, from: a@b, smarthost: "b:25" } }', /email +failed[^]*use ntfy/],
])("fails for a receiver that would get nothing: %s %s", async (backup, monitoring, expected) => {
  const { exit, stdout } = await run(`backup: { ${backup} }\nmonitoring: { ${monitoring} }`, "test");
  expect([exit, stdout]).toEqual([3, expect.stringMatching(expected)]);
});

it("tests the ping from this machine if there is no schedule", async () => {
  const { url, server, requests } = await serveOnLoopback((_request, response) => response.end());
  const sections = `backup: { ping: "${url}/hunter2" }`;
  expect((await run(sections, "test")).stdout).toMatch(
    /ping +ready +the server is reachable from this machine/,
  );
  expect(requests).toEqual([]);
  server.close();
  const { exit, stdout, stderr } = await run(sections, "test");
  expect([exit, stdout]).toEqual([3, expect.stringMatching(/ping +failed +connection refused/)]);
  expect(stdout + stderr).not.toContain("hunter2");
});

it("prints a rule file", async () => {
  const { stdout } = await run(`backup: { ${SCHEDULE}, maxAgeHours: 50 }`, "rules");
  expect(parse(stdout).groups[0].rules).toMatchObject([
    { alert: "BackupFailed" },
    { alert: "BackupLacksClaims" },
    { alert: "BackupFoundDataLoss" },
    { alert: "BackupLate", expr: expect.stringContaining("50 * 3600") },
  ]);
});
