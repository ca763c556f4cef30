import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { StubApi } from "../../../../test/fixtures/stub-api.ts";
import { takeScheduledBackup } from "./scheduled-backup.ts";
import { SCHEDULE_FILES, type ScheduleSettings } from "../../../formats/backup/schedule.ts";

const SETTINGS: ScheduleSettings = {
  manifest: { castle: "fort", cluster: "id", authority: "", talos: "" },
  place: "s3://backups",
  s3: { endpoint: "https://s3.invalid", region: "", accessKey: "", secretKey: "" },
  retention: { count: 1 },
  recipient: "",
  hypervisor: "lab:fort",
  // The backup ends with talos/unreachable once it has passed its checks.
  controlPlanes: [],
  storageNodes: [],
  machineIds: ["first", "second"],
};

const PODS = [
  { metadata: { namespace: "backups", name: "running" } },
  { metadata: { namespace: "backups", name: "lost", deletionTimestamp: "2026-01-01T00:00:00Z" } },
];

it.each([
  ["a node that castle up has recorded, deletes only the lost pods", "second", "talos/unreachable", ["lost"]],
  ["a wiped or new node, does not start", "third", "lifecycle/unfinished", []],
])("a scheduled backup on %s", async (_, machineID, code, expected) => {
  const folder = await mkdtemp(join(tmpdir(), "castle-schedule-"));
  onTestFinished(() => rm(folder, { recursive: true }));
  await writeFile(join(folder, SCHEDULE_FILES.settings), JSON.stringify(SETTINGS));
  await writeFile(
    join(folder, SCHEDULE_FILES.talos),
    JSON.stringify({ authority: "", certificate: "", key: "" }),
  );
  const deleted: (string | undefined)[] = [];
  const server = await StubApi.open((method, path) => {
    if (method === "DELETE") deleted.push(/\/pods\/(\w+)/.exec(path)?.[1]);
    return { body: path.includes("/nodes/") ? { status: { nodeInfo: { machineID } } } : { items: PODS } };
  });
  onTestFinished(() => server.close());
  const { signal } = new AbortController();
  const run = { api: server.api, folder, node: "oak", report: () => {}, now: () => new Date(), signal };
  await expect(takeScheduledBackup(run)).rejects.toMatchObject({ code });
  expect(deleted).toEqual(expected);
});
