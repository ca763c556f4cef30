import { expect, it, onTestFinished, vi } from "vitest";
import { refusal, StubApi } from "../../../test/fixtures/stub-api.ts";
import { fortress } from "../../../test/fixtures/talos/castle.ts";
import { Secret } from "../../support/secret.ts";
import { SCHEDULE_FILES } from "../../formats/backup/schedule.ts";
import { testScheduledPing } from "./test-ping.ts";

const settings = {
  manifest: { castle: "home", cluster: "1", authority: "", talos: "" },
  place: "s3://backups",
  s3: { endpoint: "", region: "", accessKey: "", secretKey: "" },
  retention: {},
  recipient: "",
  controlPlanes: [],
  storageNodes: [],
  machineIds: [],
  ping: "https://monitor.lan/new",
};

/** The monitor refuses the ping, and the API server refuses to delete the pod. */
async function testPing(url: string) {
  const metadata = { name: "backup", labels: {} };
  const template = { metadata, spec: { containers: [] } };
  const terminated = { exitCode: 0, message: JSON.stringify({ state: "failed", reason: "HTTP 404" }) };
  const status = { phase: "Succeeded", containerStatuses: [{ name: "backup", state: { terminated } }] };
  const stub = await StubApi.open((method, path) => {
    if (method === "DELETE") return refusal(403, "denied by a policy");
    if (path.includes("/secrets/"))
      return { body: { metadata, data: { [SCHEDULE_FILES.settings]: btoa(JSON.stringify(settings)) } } };
    if (path.includes("/cronjobs/")) return { body: { spec: { jobTemplate: { spec: { template } } } } };
    return { status: method === "POST" ? 201 : 200, body: { ...template, status } };
  });
  onTestFinished(() => stub.close());
  const run = {
    report: vi.fn<() => void>(),
    signal: new AbortController().signal,
    timeout: 60_000,
    castle: fortress,
    now: () => new Date(),
  };
  return { ...run, result: await testScheduledPing(run, stub.api, new Secret(url)) };
}

it("keeps its result, and warns, if the test pod cannot be deleted", async () => {
  const { result, report } = await testPing(settings.ping);
  expect(result).toMatchObject({ state: "failed", message: "HTTP 404, from the cluster" });
  expect(report.mock.calls).toMatchObject([
    [{ type: "warning", message: expect.stringContaining("policy") }],
  ]);
});

it("suggests git pull before castle up if the cluster has another URL", async () => {
  const { result } = await testPing("https://monitor.lan/old");
  expect(result).toMatchObject({ state: "failed", hint: expect.stringMatching(/git pull.*castle up/) });
});
