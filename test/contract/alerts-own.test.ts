import { describe, expect, it } from "vitest";
import { checkPrometheus } from "../../src/features/alerts/test-prometheus.ts";
import { buildBackupRules } from "../../src/manifests/platform/monitoring/rules.ts";
import { runTest, startOwnAlertmanager, startPrometheus } from "../fixtures/alert-servers.ts";
import { alertCastle, SCHEDULE } from "../fixtures/alert-spec.ts";
import { serveOnLoopback } from "../fixtures/loopback-server.ts";
import { partOrSkip } from "../fixtures/parts.ts";

const found = await partOrSkip("alertmanager");
const castle = alertCastle(`backup: { ${SCHEDULE}, metrics: true }`);

const hook = (name: string, url: string) => ({ name, webhook_configs: [{ url }] });

/** Tests an Alertmanager that routes everything to its first receiver. */
async function testFirst(...receivers: readonly { name: string }[]) {
  const route = { receiver: receivers[0]?.name, group_by: ["namespace"], group_wait: "1s" };
  return runTest(castle, await startOwnAlertmanager({ route, receivers }), { isOwn: true });
}

async function expectProblem(problem: string, ...args: Parameters<typeof startPrometheus>) {
  const server = await startPrometheus(...args);
  await expect
    .poll(() => checkPrometheus(server, true), { interval: 500, timeout: 120_000 })
    .toMatchObject({ problem });
}

describe.skipIf(found === undefined)("the test of the user's own Prometheus and Alertmanager", () => {
  it("reports a route to a receiver that notifies nobody", async () => {
    expect(await testFirst({ name: "null" })).toMatchObject([
      { state: "failed", message: expect.stringContaining("the receiver null, which notifies nobody") },
    ]);
  });

  it("attributes a result to a receiver only if the counters or the log do", async () => {
    const { url, requests } = await serveOnLoopback((request, response) =>
      response.writeHead(request.url === "/gone" ? 410 : 200).end(),
    );
    expect(await testFirst(hook("phone", url))).toMatchObject([
      { name: "phone (webhook)", state: "accepted" },
    ]);
    expect(requests).toHaveLength(1);
    expect(await testFirst(hook("phone", url), hook("watchdog", url))).toMatchObject([
      { state: "unknown", message: expect.stringContaining("together with those for watchdog") },
    ]);
    expect(await testFirst(hook("my phone", `${url}/gone`), hook("watchdog", url))).toMatchObject([
      { state: "failed", message: expect.stringContaining("HTTP 410") },
    ]);
  });

  it("finds what a Prometheus lacks", async () => {
    const { host: target } = await serveOnLoopback((_request, response) =>
      response.setHeader("content-type", "text/plain; version=0.0.4").end("castle_backup_failed 0\n"),
    );
    await expectProblem("lacks the rules for backups", { groups: [] }, { target });
    await expectProblem("does not scrape the metrics of backups", buildBackupRules(castle), {});
    await expectProblem("sends its alerts to no Alertmanager", buildBackupRules(castle), { target });
  });
});
