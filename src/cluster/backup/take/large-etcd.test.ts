import { expect, it, onTestFinished, vi } from "vitest";
import { healthyExamination } from "../../../../test/fixtures/examination/healthy.ts";
import { StubApi } from "../../../../test/fixtures/stub-api.ts";
import { fakeCastles, respondWith, streamMessages } from "../../../../test/fixtures/talos/fake-castle.ts";
import { talosconfig } from "../../../../test/fixtures/talos/node.ts";
import { findLowBackupMemory } from "../../examination/checks/backup-schedule.ts";
import { buildAgent } from "../../volumes/agent-bundle.ts";
import { buildSchedule } from "../schedule/manifests.ts";
import { assertEtcdReadable, readEtcd } from "./read-etcd.ts";
import { planMemoryRequest } from "../schedule/schedule-memory.ts";

const MIB = 1024 ** 2;
const createCastle = fakeCastles();

/** @param mib the size of etcd's database; undefined if no member responds */
async function open(mib: number | undefined) {
  const stream = vi.fn(() => []);
  const EtcdStatus = respondWith(() => ({ memberStatus: { dbSize: `${(mib ?? 0) * MIB}` } }));
  const machine = { EtcdStatus, EtcdSnapshot: streamMessages(stream) };
  const fake = await createCastle(() => (mib === undefined ? undefined : { machine }));
  await fake.run.store.put({ talosconfig: talosconfig("fortress") });
  return { ...fake, stream };
}

it("refuses a database above the limit before its transfer, also in a dry run", async () => {
  const { run, clients, stream } = await open(3_700);
  const refusal = {
    code: "backup/too-large",
    message: expect.stringContaining("has 3.6 GiB, and castle backs up at most 3.5 GiB"),
  };
  await expect(assertEtcdReadable(run.castle, clients, run.signal)).rejects.toMatchObject(refusal);
  await expect(readEtcd(run.castle, clients, run.signal)).rejects.toMatchObject(refusal);
  expect(stream).not.toHaveBeenCalled();
});

it.each([
  [20, "4Gi", 256, []],
  [2_048, "16Gi", 5_888, []],
  [2_048, "4Gi", 2_048, [expect.stringContaining("but its pod requests 2048 MiB")]],
  [undefined, "4Gi", 640, []],
])("for %s MiB and nodes of %s, the pod requests %i MiB", async (mib, memory, expected, warnings) => {
  const { run, reports } = await open(mib);
  const findCronJob = (request: number) =>
    buildSchedule(run.castle, buildAgent("backup", Buffer.of()), request).at(-1);
  const nodes = ["1Gi", memory].map((one) => ({ metadata: {}, status: { allocatable: { memory: one } } }));
  const server = await StubApi.open((_, path) => ({
    body: path.includes("/cronjobs/") ? findCronJob(640) : { items: path.includes("/nodes") ? nodes : [] },
  }));
  onTestFinished(() => server.close());
  const request = await planMemoryRequest(run, server.api);
  expect(JSON.stringify(findCronJob(request))).toContain(`"memory":"${expected}Mi"`);
  expect(reports).toMatchObject(warnings.map((message) => ({ type: "warning", message })));
});

it("castle health warns when etcd has outgrown the request", () => {
  const status = {
    section: "",
    isSuspended: false,
    installed: new Date(),
    succeeded: undefined,
    failure: undefined,
  };
  const find = (memoryMib: number) =>
    findLowBackupMemory({ ...healthyExamination(), schedule: { ...status, memoryMib } });
  expect(find(256)).toEqual([]);
  expect(find(128)).toMatchObject([{ hint: expect.stringContaining("castle up") }]);
});
