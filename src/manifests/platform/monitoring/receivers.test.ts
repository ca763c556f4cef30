import { expect, it } from "vitest";
import { ALL_RECEIVERS, alertCastle } from "../../../../test/fixtures/alert-spec.ts";
import { Secret } from "../../../support/secret.ts";
import { alertmanager, listAlertKeys } from "./alertmanager.ts";
import { listDashboards } from "./dashboards.ts";
import { buildCredentials, buildReceivers, CREDENTIALS_FOLDER } from "./receivers.ts";

it("puts every credential into the Secret, and none into the manifests", () => {
  const names = [...`${ALL_RECEIVERS} SMTP_PASSWORD`.matchAll(/[A-Z]+_[A-Z]+/g)].map(([name]) => name);
  const email = `email: { to: a@b, from: a@b, smarthost: "b:587", password: "\${SMTP_PASSWORD}" }`;
  const castle = alertCastle(
    `monitoring:\n  prometheus: true\n  heartbeat: https://a/hunter2\n  receivers:${ALL_RECEIVERS}\n    ${email}`,
    Object.fromEntries(names.map((name) => [name, `https://a/hunter2${name}`])),
  );
  const [manifests, files] = [
    JSON.stringify(alertmanager(castle, "image")),
    buildCredentials(castle, undefined),
  ];
  expect(manifests).not.toContain("hunter2");
  const mounted = [...manifests.matchAll(/alertmanager-webhook\/([\w-]+)/g)].map(([, key]) => key);
  expect(new Set(mounted)).toEqual(new Set(Object.keys(files)));
  for (const name of names) expect(Object.values(files).join()).toContain(`hunter2${name}`);
  expect(JSON.stringify(listDashboards(castle))).toContain(String.raw`ALERTS{severity!=\"none\",`);
});

it("sends the heartbeat with its bearer token", () => {
  const castle = alertCastle(
    `monitoring: { prometheus: true, heartbeat: { url: "https://a/b?success=true", token: "\${TOKEN}" } }`,
    { TOKEN: "hunter2\n" },
  );
  expect(buildReceivers(castle).receivers.at(-1)).toMatchObject({
    webhook_configs: [
      { http_config: { authorization: { credentials_file: `${CREDENTIALS_FOLDER}/heartbeat-token` } } },
    ],
  });
  expect(buildCredentials(castle, undefined)).toEqual({
    heartbeat: "https://a/b?success=true",
    "heartbeat-token": "hunter2",
  });
  expect(JSON.stringify([castle, alertmanager(castle, "image")])).not.toContain("hunter2");
});

it("reads every receiver back from the manifests", () => {
  const names = [...ALL_RECEIVERS.matchAll(/^ +(\w+):/gm)].map(([, name]) => `monitoring.receivers.${name}`);
  const values = [...ALL_RECEIVERS.matchAll(/[A-Z]+_[A-Z]+/g)].map(([name]) => [name, "https://a/b"]);
  const castle = alertCastle(
    `monitoring:\n  prometheus: true\n  receivers:${ALL_RECEIVERS}`,
    Object.fromEntries(values),
  );
  expect(listAlertKeys(JSON.stringify(alertmanager(castle, "image")[0]))).toEqual(names);
});

it("formats the messages for an ntfy webhook, unless its URL has a template", () => {
  const castle = alertCastle("monitoring: { prometheus: true, webhook: secret }");
  const read = (url: string) => buildCredentials(castle, new Secret(url))["url"];
  expect(read("https://ntfy.sh/a")).toMatch(/^https:\/\/ntfy\.sh\/a\?template=yes&title=home[^{]+$/);
  for (const url of ["https://ntfy.sh/a?template=alertmanager", "https://alerts.lan/a"])
    expect(read(url)).toBe(url);
});

it("posts to receivers.webhook with its URL and token from the Secret", () => {
  const castle = alertCastle(
    `monitoring: { prometheus: true, receivers: { webhook: { url: "\${URL}", token: "\${TOKEN}" } } }`,
    { URL: "https://a/b", TOKEN: "hunter2" },
  );
  expect(buildReceivers(castle).routes).toMatchObject([{ receiver: "webhook" }]);
  expect(buildCredentials(castle, undefined)).toEqual({ webhook: "https://a/b", "webhook-token": "hunter2" });
  expect(listAlertKeys(JSON.stringify(alertmanager(castle, "image")[0]))).toEqual([
    "monitoring.receivers.webhook",
  ]);
});
