import { expect, it, onTestFinished } from "vitest";
import { alertCastle, SCHEDULE } from "../../../test/fixtures/alert-spec.ts";
import { StubApi } from "../../../test/fixtures/stub-api.ts";
import { SCHEDULE_FILES } from "../../formats/backup/schedule.ts";
import { testJobReceivers } from "./test-job-receivers.ts";

const RECEIVERS = [
  { name: "ntfy", url: "https://ntfy.lan/home" },
  { name: "webhook", url: "https://hook.lan/hunter2" },
];
const DELIVERIES = [
  { name: "ntfy", result: { state: "accepted" } },
  { name: "webhook", result: { state: "failed", reason: "HTTP 404" } },
];

/** @param receivers those that the cluster has */
async function test(receivers: readonly object[] | undefined) {
  const manifest = { castle: "home", cluster: "1", authority: "", talos: "" };
  const lists = { controlPlanes: [], storageNodes: [], machineIds: [] };
  const settings = { manifest, place: "s3://backups", retention: {}, recipient: "", ...lists, receivers };
  const metadata = { name: "backup", labels: {} };
  const template = { metadata, spec: { containers: [{ name: "backup" }] } };
  const terminated = { exitCode: 0, message: JSON.stringify(DELIVERIES) };
  const status = { phase: "Succeeded", containerStatuses: [{ name: "backup", state: { terminated } }] };
  const created: string[] = [];
  const stub = await StubApi.open((method, path, body) => {
    if (method === "POST") created.push(body);
    if (path.includes("/secrets/"))
      return { body: { metadata, data: { [SCHEDULE_FILES.settings]: btoa(JSON.stringify(settings)) } } };
    if (path.includes("/cronjobs/")) return { body: { spec: { jobTemplate: { spec: { template } } } } };
    return { status: method === "POST" ? 201 : 200, body: { ...template, status } };
  });
  onTestFinished(() => stub.close());
  const castle = alertCastle(
    `backup: { ${SCHEDULE} }\nmonitoring: { receivers: { webhook: "\${HOOK}", ntfy: https://ntfy.lan/home } }`,
    { HOOK: "https://hook.lan/hunter2" },
  );
  const { signal } = new AbortController();
  const run = { report: () => {}, signal, timeout: 60_000, castle, now: () => new Date() };
  return { results: await testJobReceivers(run, stub.api), created };
}

it("reports the response that a pod got from each receiver", async () => {
  const { results, created } = await test(RECEIVERS);
  expect(results).toMatchObject([
    { name: "ntfy", state: "accepted" },
    { name: "webhook", state: "failed", message: "HTTP 404, from the cluster" },
  ]);
  expect(created).toEqual([expect.stringContaining('"args":["test-receivers"]')]);
  expect(created.join("")).not.toContain("hunter2");
});

// The program of an earlier release would take a backup instead.
it.each([[undefined], [RECEIVERS.slice(1)]])("starts no pod if the cluster has %j", async (receivers) => {
  const { results, created } = await test(receivers);
  expect(results.map(({ name, state }) => `${name} ${state}`)).toEqual(["ntfy failed", "webhook failed"]);
  expect(created).toEqual([]);
});
