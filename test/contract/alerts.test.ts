import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { addWebhookService } from "../../src/cluster/platform/gitops/manifests.ts";
import { checkPrometheus } from "../../src/features/alerts/test-prometheus.ts";
import { rules } from "../../src/manifests/platform/monitoring/rules.ts";
import { Secret } from "../../src/support/secret.ts";
import { formatMetrics } from "../../src/cluster/backup/schedule/status.ts";
import { notify } from "../../src/cluster/backup/schedule/notification.ts";
import { settingsShape } from "../../src/formats/backup/schedule.ts";
import { describeIncomplete } from "../../src/cluster/backup/volumes/write-backup.ts";
import {
  serveMail,
  serveServices,
  startAlertmanager,
  runTest,
  startPrometheus,
} from "../fixtures/alert-servers.ts";
import { ALL_RECEIVERS, alertCastle, SCHEDULE } from "../fixtures/alert-spec.ts";
import { serveOnLoopback } from "../fixtures/loopback-server.ts";
import { memoryStore } from "../fixtures/memory-store.ts";
import { type Ntfy, startNtfy } from "../fixtures/ntfy.ts";
import { partOrSkip } from "../fixtures/parts.ts";
import { freePort } from "../fixtures/free-ports.ts";

const found = await partOrSkip("alertmanager");
const EVENTUALLY = { interval: 500, timeout: 200_000 };
const SENTENCE = "This is a test of the alerts of cluster home";

const monitor = (lines: string, values?: Record<string, string>) =>
  alertCastle(`backup: { ${SCHEDULE} }\nmonitoring:\n  prometheus: true\n  ${lines}`, values);

const email = (host: string) =>
  `\n    email: { to: "a@example.org, b@example.org", from: castle@example.org, smarthost: "${host}", password: "\${SMTP}", requireTls: false }`;

it.skipIf(found === undefined)(
  "delivers the message of a scheduled backup to ntfy without Alertmanager",
  async () => {
    const ntfy = await startNtfy();
    onTestFinished(() => ntfy.stop());
    const manifest = { castle: "home", cluster: "1", authority: "", talos: "" };
    const lists = { controlPlanes: [], storageNodes: [], machineIds: [] };
    const settings = settingsShape.parse({ manifest, place: "", retention: {}, recipient: "", ...lists });
    const send = (token?: string) =>
      notify(
        { ...settings, receivers: [{ name: "ntfy", url: `${ntfy.url}/family`, token }] },
        { alert: "BackupFailed", summary: "The Größe is wrong", description: "Run castle health" },
      );
    expect(await send()).toMatchObject([{ result: { state: "failed", reason: "HTTP 403" } }]);
    expect(await send(ntfy.token)).toMatchObject([{ result: { state: "accepted" } }]);
    await expect
      .poll(() => ntfy.read("family"), EVENTUALLY)
      .toEqual([{ title: "home: BackupFailed", message: "The Größe is wrong\nRun castle health" }]);
  },
);

describe.skipIf(found === undefined)("alerts with Prometheus, Alertmanager and ntfy", () => {
  let ntfy: Ntfy;
  beforeAll(async () => {
    ntfy = await startNtfy();
  });
  afterAll(() => ntfy.stop());

  it("reports a failed backup as a sentence, sends heartbeats, and resolves the alert", async () => {
    const reason = String.raw`tar: "{{ .Größe }}" \ <b>full</b>`;
    const missing = [{ node: "home-cp-1", claim: "photos/library", reason }];
    let failure: { job: string; reason: string } | undefined = {
      job: "backup-29",
      reason: describeIncomplete("home-1.castle-backup.age", { missing }),
    };
    const metrics = await serveOnLoopback((_request, response) => {
      const status = {
        section: "",
        isSuspended: false,
        installed: new Date(),
        succeeded: undefined,
        failure,
      };
      response.setHeader("content-type", "text/plain; version=0.0.4").end(formatMetrics(status));
    });
    const monitorOutside = await serveOnLoopback((_request, response) => response.end("OK"));
    const castle = monitor(
      `heartbeat: { url: "\${BEAT}", token: "\${BEAT_TOKEN}" }\n  receivers: { ntfy: { url: "\${URL}", token: "\${TOKEN}" } }`,
      {
        BEAT: `${monitorOutside.url}/beat`,
        BEAT_TOKEN: "hunter2",
        URL: `${ntfy.url}/family`,
        TOKEN: ntfy.token,
      },
    );
    const alertmanager = await startAlertmanager(castle);
    // The other rules would report the missing cluster.
    const all: { groups: { rules: { alert?: string }[] }[] } = JSON.parse(JSON.stringify(rules(castle)));
    const kept = all.groups
      .flatMap((group) => group.rules)
      .filter(({ alert }) => /^Backup|Heartbeat/.test(alert ?? ""));
    const prometheus = await startPrometheus(
      { groups: [{ name: "castle", rules: kept }] },
      { target: metrics.host, alerts: alertmanager.host },
    );
    await expect
      .poll(() => ntfy.read("family"), EVENTUALLY)
      .toEqual([
        {
          title: "home: BackupFailed",
          message: `The last scheduled backup failed: home-1.castle-backup.age lacks photos/library on home-cp-1: ${reason}\nTo read its log, run: castle kubectl -- -n castle-storage logs job/backup-29`,
        },
      ]);
    expect(await checkPrometheus(prometheus, true)).toEqual({ hosts: ["127.0.0.1"] });
    failure = undefined;
    const beats = monitorOutside.requests.length;
    expect(monitorOutside.requests[0]).toMatchObject({
      method: "POST",
      headers: { authorization: "Bearer hunter2" },
    });
    expect(await runTest(castle, alertmanager)).toMatchObject([
      { name: "ntfy", state: "accepted" },
      { name: "heartbeat", state: "accepted" },
    ]);
    expect(monitorOutside.requests.length).toBeGreaterThan(beats);
    const titles = async () => (await ntfy.read("family")).map(({ title }) => title);
    await expect.poll(titles, EVENTUALLY).toContain("home: BackupFailed resolved");
    expect((await titles()).join()).not.toContain("Heartbeat");
  });

  it("gives each service its own payload, with the credential from the Secret", async () => {
    const [{ received, global }, mail] = [await serveServices(), await serveMail("pass word")];
    const castle = monitor(
      `webhook: https://alerts.example.org/castle\n  receivers:${ALL_RECEIVERS}${email(mail.host)}`,
      {
        NTFY_URL: `${ntfy.url}/all`,
        NTFY_TOKEN: ntfy.token,
        DISCORD_URL: "https://discord.com/api/webhooks/1/token",
        SLACK_URL: "https://hooks.slack.com/services/T/B/token",
        TELEGRAM_TOKEN: "1:token",
        PUSHOVER_TOKEN: "application",
        PUSHOVER_USER: "user",
        PAGERDUTY_KEY: "routing",
        SMTP: "pass word",
      },
    );
    const alertmanager = await startAlertmanager(castle, {
      global,
      webhook: new Secret("https://alerts.example.org/castle"),
    });
    const names = ["webhook", "ntfy", "discord", "slack", "telegram", "pushover", "email", "pagerduty"];
    expect(await runTest(castle, alertmanager)).toMatchObject(
      names.map((name) => ({ name, state: "accepted" })),
    );
    const json = (address: string) => JSON.parse(received.get(address) ?? "null");
    const [title, sentence] = [
      expect.stringMatching(/^home: Test-\d+$/),
      expect.stringContaining(`${SENTENCE}\n`),
    ];
    expect(await ntfy.read("all")).toEqual([{ title, message: sentence }]);
    expect(json("alerts.example.org/castle")).toMatchObject({ version: "4", receiver: "castle" });
    expect(json("discord.com/api/webhooks/1/token")).toMatchObject({
      embeds: [{ title, description: sentence }],
    });
    expect(json("hooks.slack.com/services/T/B/token")).toMatchObject({
      attachments: [{ title, text: sentence }],
    });
    expect(json("api.telegram.org/bot1:token/sendMessage")).toMatchObject({
      chat_id: "-1001234567890",
      text: sentence,
    });
    expect(json("api.telegram.org/bot1:token/sendMessage")).not.toHaveProperty("parse_mode");
    expect(json("events.pagerduty.com/v2/enqueue")).toMatchObject({
      routing_key: "routing",
      payload: {
        summary: expect.stringContaining(SENTENCE),
        severity: "warning",
        source: "home",
        custom_details: { message: sentence },
      },
    });
    const pushover =
      [...received].find(([address]) => address.startsWith("api.pushover.net/"))?.join("&") ?? "";
    expect(Object.fromEntries(new URLSearchParams(pushover.replace(/^[^?&]*[?&]/, "")))).toMatchObject({
      token: "application",
      user: "user",
      title,
      message: sentence,
      priority: "0",
    });
    expect(mail.lines).toEqual(
      expect.arrayContaining([
        "RCPT TO:<b@example.org>",
        expect.stringMatching(/^Subject: home: Test-/),
        SENTENCE,
      ]),
    );
  });

  it.each([
    ["https://discord.com/api/webhooks/1/token", "embeds"],
    ["https://hooks.slack.com/services/T/B/token", "attachments"],
  ])("recognizes the service behind the secret webhook %s", async (address, field) => {
    const { received, global } = await serveServices();
    const webhook = new Secret(address);
    const castle = await addWebhookService(
      { castle: monitor("webhook: secret"), store: memoryStore() },
      webhook,
    );
    const alertmanager = await startAlertmanager(castle, { global, webhook });
    expect(await runTest(castle, alertmanager)).toMatchObject([{ name: "webhook", state: "accepted" }]);
    expect(JSON.parse([...received.values()][0] ?? "")).toHaveProperty(field);
  });

  it("keeps many long alerts within ntfy's limits, and their text from making mentions in Slack", async () => {
    const { received, global } = await serveServices();
    const castle = monitor(`receivers: { ntfy: "${ntfy.url}/open-many?priority=4", slack: "\${SLACK}" }`, {
      SLACK: "https://hooks.slack.com/services/T/B/token",
    });
    const proxy = { http_config: { ...global.http_config, no_proxy: "127.0.0.1" } };
    const alertmanager = await startAlertmanager(castle, { global: proxy });
    const alerts = Array.from({ length: 200 }, (_, node) => ({
      labels: { alertname: "TargetDown", node: String(node) },
      annotations: { summary: `<!channel> ${"ü".repeat(200)}`, description: "castle status" },
    }));
    await alertmanager.call("/api/v2/alerts", alerts);
    await expect
      .poll(() => ntfy.read("open-many"), EVENTUALLY)
      .toEqual([
        {
          title: "home: TargetDown",
          message: expect.stringMatching(/^(?:<!channel> ü+\ncastle status\n\n){5}and more$/),
        },
      ]);
    await expect.poll(() => received.size, EVENTUALLY).toBe(1);
    expect(JSON.parse([...received.values()][0] ?? "").attachments[0].text).toMatch(/^&lt;!channel&gt; ü/);
  });

  it("reports each receiver that does not accept the notification, without its token", async () => {
    const echo = await serveOnLoopback((request, response) =>
      response.writeHead(404).end(`Cannot POST ${request.url}`),
    );
    const hanging = await serveOnLoopback(() => {});
    const working = await serveOnLoopback((_request, response) => response.end());
    const mail = await serveMail("another");
    const lines = `webhook: ${working.url}\n  heartbeat: ${working.url}\n  receivers:
    ntfy: "${ntfy.url}/closed"
    discord: "\${DISCORD}"
    slack: "\${SLACK}"
    telegram: { botToken: "\${TOKEN}", chatId: 1 }
    pagerduty: "\${TOKEN}"${email(mail.host)}`;
    const castle = monitor(lines, {
      DISCORD: `${echo.url}/hunter2`,
      SLACK: `http://127.0.0.1:${await freePort()}/hunter2`,
      TOKEN: "hunter2",
      SMTP: "hunter2",
    });
    const bot = await serveOnLoopback((_request, response) =>
      response.writeHead(401).end('{"ok":false,"error_code":401,"description":"Unauthorized"}'),
    );
    const global = { pagerduty_url: hanging.url, telegram_api_url: bot.url };
    const alertmanager = await startAlertmanager(castle, { webhook: new Secret(working.url), global });
    const results = await runTest(castle, alertmanager, { timeout: 30_000 });
    expect(results.map(({ name, state, message }) => `${name} ${state}: ${message}`)).toEqual([
      "webhook accepted: accepted the notification",
      "ntfy failed: did not accept the notification: HTTP 403",
      "discord failed: did not accept the notification: HTTP 404",
      "slack failed: did not accept the notification: connection refused",
      "telegram failed: did not accept the notification: HTTP 401",
      "email failed: did not accept the notification: SMTP 535",
      "pagerduty unknown: no response to a notification within 30 s",
      "heartbeat failed: Prometheus does not send the heartbeat to Alertmanager",
    ]);
    expect(JSON.stringify(results)).not.toContain("hunter2");
  });

  it("reports a receiver that is not installed yet, and a silence", async () => {
    const installed = `receivers:\n    ntfy: "${ntfy.url}/open-silent"`;
    const alertmanager = await startAlertmanager(monitor(installed));
    const matchers = [{ name: "severity", value: "warning", isRegex: false }];
    const [startsAt, endsAt] = [new Date(), new Date(Date.now() + 3_600_000)];
    await alertmanager.call("/api/v2/silences", {
      matchers,
      startsAt,
      endsAt,
      createdBy: "test",
      comment: "test",
    });
    expect(
      await runTest(monitor(`${installed}\n    pagerduty: "\${KEY}"`, { KEY: "key" }), alertmanager),
    ).toMatchObject([
      { name: "ntfy", state: "failed", message: expect.stringContaining("silenced") },
      { name: "pagerduty", state: "failed", hint: expect.stringMatching(/git pull.*castle up/) },
    ]);
  });
});
