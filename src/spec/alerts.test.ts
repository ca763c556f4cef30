import { inspect } from "node:util";
import { expect, it } from "vitest";
import { ALL_RECEIVERS, alertCastle, parseAlerts, SCHEDULE } from "../../test/fixtures/alert-spec.ts";
import { PROXMOX_SPEC } from "../../test/fixtures/proxmox-spec.ts";
import { Secret } from "../support/secret.ts";
import { detectService, listJobReceivers } from "./alerts.ts";
import { formatProblems } from "./problem-text.ts";
import { assertUnlocked, expandValues, listLocked } from "./locked-files.ts";
import { parseSpec } from "./parse.ts";
import { toValueFile } from "./values.ts";
import { warnings } from "./warnings.ts";

const TOKEN = "hunter2hunter2";
const receivers = (text: string) => `monitoring: { prometheus: true, receivers: { ${text} } }`;

it.each([
  [
    receivers(`discord: https://discord.com/api/webhooks/1/${TOKEN}`),
    "castle secrets set DISCORD_URL < FILE",
  ],
  [receivers(`pushover: { token: ${TOKEN}, userKey: ${TOKEN} }`), "pushover.token is a credential"],
  [
    receivers(`discord: { url: https://discord.com/${TOKEN} }`),
    "discord is not valid, expected a placeholder",
  ],
  [receivers(`telegram: ${TOKEN}`), "a section with the keys botToken, chatId"],
  [receivers(`discrod: https://discord.com/${TOKEN}`), "did you mean discord?"],
  [receivers(`ntfy: https://ntfy.sh/?auth=${TOKEN}`), "is not the URL of a topic"],
  [receivers(`slack: "\${VALUE}"`), "the value of monitoring.receivers.slack is not an HTTP or HTTPS URL"],
  [receivers(`pagerduty: "\${VALUE}\\n\${VALUE}"`), "is not a single line"],
  [receivers(`email: { to: "{{ ${TOKEN} }}@b", from: a@b, smarthost: "b:25" }`), "expected an email address"],
  [receivers(`email: { to: a@b, from: "${TOKEN} <a@b>", smarthost: "b:25" }`), "without a name"],
  [`backup: { ping: hc-ping.com/${TOKEN} }`, "backup.ping is not an HTTP or HTTPS URL"],
  [`backup: { ping: "https://a/${TOKEN.repeat(200)}" }`, "longer than 2048 characters"],
  [`backup: { ping: { url: "https://a", token: ${TOKEN} } }`, "castle secrets set BACKUP_PING_TOKEN < FILE"],
  [`backup: { ping: { url: ${TOKEN}, token: "\${VALUE}" } }`, "backup.ping.url is not an HTTP or HTTPS URL"],
  [`monitoring: { heartbeat: { url: "https://a", token: ${TOKEN} } }`, "heartbeat.token is a credential"],
  [receivers(`webhook: https://hook.lan/${TOKEN}`), "castle secrets set WEBHOOK_URL < FILE"],
  [receivers(`webhook: "https://discord.com/api/webhooks/1/\${VALUE}"`), "have their own keys"],
  [`monitoring: { webhook: secret, receivers: { webhook: "https://a/\${VALUE}" } }`, "are both set"],
  ["backup: { ping: secret }", "castle secrets set BACKUP_PING < FILE"],
])("refuses a setting without quoting it: %#", (text, expected) => {
  const parsed = parseAlerts(text, { VALUE: TOKEN });
  const output = formatProblems("problems" in parsed ? parsed.problems : [], PROXMOX_SPEC + text);
  expect(output).toContain(expected);
  expect(output).not.toContain(TOKEN);
});

it.each([
  ["exclude: [media/films]", "no warning"],
  ['include: ["*/*"], exclude: ["*/*"]', "by their full names"],
  ['include: ["*/*"], exclude: ["media/*"]', "no warning"],
])("warns if backup.volumes selects less than it seems to: %s", (text, expected) => {
  const found = warnings(alertCastle(`backup: { volumes: { ${text} } }`));
  expect(found.find(({ id }) => id === "few-volumes-selected")?.message ?? "no warning").toContain(expected);
});

it("keeps values and written URLs out of anything that prints the cluster", () => {
  const names = [...ALL_RECEIVERS.matchAll(/[A-Z]+_[A-Z]+/g)].map(([name]) => [name, `https://a/${TOKEN}`]);
  const castle = alertCastle(
    `backup: { ping: "https://a/${TOKEN}" }\nmonitoring:\n  receivers:${ALL_RECEIVERS}`,
    Object.fromEntries(names),
  );
  expect(JSON.stringify(castle) + inspect(castle, { depth: null })).not.toContain(TOKEN);
});

it("inserts a value into a URL, without the line end of its file", () => {
  const castle = alertCastle(`backup: { ping: "https://a/\${secret:CHECK}" }`, { CHECK: "b\r\n" });
  expect(expandValues(castle, castle.backup.ping ?? new Secret("")).reveal()).toBe("https://a/b");
});

const parse = (locked: { isMissing?: true }, more = "") => {
  const file = { ...toValueFile(new Secret("")), locked: { problem: "is locked", hint: "", ...locked } };
  const text = `${PROXMOX_SPEC}backup: { ping: "\${PING}" }\n${more}`;
  const parsed = parseSpec(text, "castle.yaml", new Map([[`\${PING}`, file]]));
  if ("problems" in parsed) throw new Error(parsed.problems[0].message);
  return parsed.castle;
};

it("checks the nodes without an alert's value, unless it is known to be missing", () => {
  const castle = parse({});
  expect(listLocked(castle)).toEqual([]);
  expect(() => expandValues(castle, castle.backup.ping ?? new Secret(""))).toThrow("is locked");
  expect(() => assertUnlocked(parse({ isMissing: true }))).toThrow("is locked");
  expect(listLocked(parse({}, `talos: { patches: [{ machine: { env: { A: "\${PING}" } } }] }`))).toHaveLength(
    1,
  );
});

it.each([
  [`backup: { ${SCHEDULE} }`, ["backup-without-alerts"]],
  [
    `backup: { ${SCHEDULE} }\nmonitoring: { prometheus: true, heartbeat: "http://a/b" }`,
    ["backup-without-alerts"],
  ],
  [`backup: { ${SCHEDULE} }\nmonitoring: { receivers: { ntfy: "http://a/b" } }`, []],
  ['monitoring: { receivers: { ntfy: "http://a/b" } }', ["monitoring-without-prometheus"]],
  [
    `backup: { ${SCHEDULE} }\nmonitoring: { webhook: secret }`,
    ["monitoring-without-prometheus", "backup-without-alerts"],
  ],
  [`backup: { ${SCHEDULE} }\n${receivers('ntfy: "http://a/b"')}`, []],
  [`backup: { ${SCHEDULE} }\nmonitoring: { prometheus: true, webhook: secret }`, []],
  [`backup: { ${SCHEDULE}, ping: "http://monitor.lan/backup" }`, []],
  [`backup: { ${SCHEDULE}, metrics: true }`, []],
  ["backup: { metrics: true }", ["metrics-without-schedule"]],
  [`backup: { ping: "https://hc-ping.com/${TOKEN}" }`, ["token-in-url"]],
  [
    `monitoring: { prometheus: true, webhook: "https://discord.com/api/webhooks/1/${TOKEN}" }`,
    ["token-in-url"],
  ],
  [receivers('ntfy: "https://ntfy.sh/home"'), ["token-in-url"]],
])("warns about %j", (text, expected) => {
  const usual = new Set(warnings(alertCastle("")).map(({ id }) => id));
  const found = warnings(alertCastle(text)).filter(({ id }) => !usual.has(id));
  expect(found.map(({ id }) => id)).toEqual(expected);
  expect(JSON.stringify(found)).not.toContain(TOKEN);
});

it("leaves the receivers to Alertmanager where it runs, so that no message arrives twice", () => {
  const sections = [receivers('ntfy: "http://a/b"'), 'monitoring: { receivers: { ntfy: "http://a/b" } }'];
  const lists = sections.map((one) => listJobReceivers(alertCastle(`backup: { ${SCHEDULE} }\n${one}`)));
  expect(lists).toMatchObject([[], [{ name: "ntfy" }]]);
});

it.each([
  ["https://discord.com/api/webhooks/1/a", "discord"],
  ["https://ptb.discordapp.com/api/v10/webhooks/1/a?thread_id=2\n", "discord"],
  ["https://discord.com/api/webhooks/1/a/slack", "slack"],
  ["https://hooks.slack.com/services/T/B/a", "slack"],
  ["https://NTFY.sh/home", "ntfy"],
  ["http://ntfy.home.lan:8080/alerts?priority=4", "ntfy"],
  ["http://ntfy-alertmanager.monitoring/hook", undefined],
  ["http://alertmanager-discord:9094/api/webhooks/1", undefined],
  ["https://notdiscord.com/api/webhooks/1/a", undefined],
  ["secret", undefined],
])("detects the service of %j", (address, service) => {
  expect(detectService(address)).toBe(service);
});
