import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { privileges } from "../../src/lab/hypervisor/api/privilege.ts";
import { type Body, record, TestLab } from "./hypervisor/lab.ts";
import { type Recorded, readRecording } from "./hypervisor/recording.ts";

/** Lines of the recording that are not replayed, by the reason. */
const LEFT_OUT = {
  "the lab cannot give one pool two storage IDs": [22, 23],
  "errors of lvcreate and zfs, which were simulated in the recording": [24, 27],
  "snapshots, which castle never takes": [40, 41, 42],
  "a machine with an empty disk, which the lab does not start": [67],
  "machines that were made by hand, and the version of Proxmox VE 8": [70, 71, 72],
};
const IMAGE = "talos-v1.12.6-376567988ad3-forge.qcow2";

const recording = readRecording("answers-storage.jsonl");
const replayed = recording.filter(({ line }) => !Object.values(LEFT_OUT).flat().includes(line));
const jobs = {
  highAvailability: new Set<number>(),
};
let lab: TestLab;
let unlock: () => void;
let lastTask: string;

const create = (vmid: number, host: string, body: Body = {}) =>
  lab.task("POST", `nodes/${host}/qemu`, { vmid, tags: "castle;castle-keep;worker", ...body });
const edit = (vmid: number, changes: Record<string, string>) => lab.editAsRoot(vmid, changes);

/** What happened before a line and was not recorded. */
const BEFORE: Readonly<Record<number, () => unknown>> = {
  14: () => Promise.all([create(187_100, "pve3"), create(187_101, "pve2"), create(187_102, "pve1")]),
  31: async () => {
    await lab.machine(187_100, "pve3", { start: 1 });
    unlock = lab.lockForBackup(187_100);
  },
  36: async () => {
    unlock();
    await lab.machine(187_000, "pve1", { start: 1 });
    jobs.highAvailability.add(187_000);
  },
  44: () => lab.call("POST", "pools", { poolid: "castle-race-lock-7" }),
  46: () => create(191_101, "pve1"),
  50: () => {
    const url = "https://factory.talos.dev/image/0/v1.12.6/nocloud-amd64.qcow2";
    const [, filename = IMAGE] = /import\/([\w.-]+)/.exec(recording[49]?.form.get("scsi0") ?? "") ?? [];
    return lab.task("POST", "nodes/pve1/storage/local/download-url", { content: "import", filename, url });
  },
  52: () => lab.machine(321_000),
  58: async () => {
    await create(321_099, "pve1", { protection: 1 });
    const filename = "vm-321099-data-forge-gpu-1";
    await lab.call("POST", "nodes/pve1/storage/local-lvm/content", { vmid: 321_099, filename, size: "1G" });
    edit(321_099, { unused0: `local-lvm:${filename}` });
  },
  62: () => edit(321_099, { protection: "0" }),
  63: () => edit(321_000, { cores: "4" }),
  64: () => edit(321_000, { cores: "2", memory: "900000" }),
  69: () => create(701, "pve1"),
  73: () => Promise.all([create(628_099, "pve1"), create(92_575_000, "pve1")]),
};

describe("the hypervisor treats storage, locks, clones and HA as Proxmox VE did, call after call", () => {
  beforeAll(async () => {
    lab = await TestLab.start({
      grants: { "/": privileges },
      jobs,
      capacity: { cores: 2, memory: 24 * 1024 ** 3 },
      hasAnyHardware: true,
      mappings: [
        { type: "pci", id: "igpu", map: ["node=pve1,path=0000:0a:00.0"] },
        { type: "usb", id: "Zigbee_Stick", map: ["node=pve1,id=1a86:7523"] },
      ],
      storages: [
        { name: "local", type: "dir", content: ["import"] },
        { name: "local-lvm", type: "lvmthin", content: ["images"] },
        { name: "local-zfs", type: "zfspool", content: ["images"], isSparse: true },
        { name: "tank", type: "zfspool", content: ["images"] },
        { name: "nas", type: "dir", content: ["import", "images"], path: "/mnt/shared/nas", isShared: true },
      ],
      talosVersions: ["v1.11.5", "v1.12.6"],
    });
  });
  afterAll(() => lab.remove());

  it.each(replayed)("$line: $status to $method $path", async (recorded: Recorded) => {
    const { line, method, path, form, status, reason, answer, taskEnd } = recorded;
    await BEFORE[line]?.();
    form.delete("digest");
    const own = path.replace(/UPID:[^/]+/, () => lastTask);
    const reply = await lab.send(method, own, { form, token: "right" });
    const data = reply.body?.["data"];
    const isTask = String(data).startsWith("UPID:");
    if (isTask) lastTask = String(data);
    expect([reply.status, reply.reason]).toEqual([status, reason]);
    expect(isTask ? await lab.taskEnd(lastTask) : undefined).toBe(taskEnd?.trimEnd());
    expect(select(data, path)).toEqual(select(answer?.["data"], path));
  });
});

/** What castle reads to judge locks, HA, storage and failed tasks. The other recordings compare whole answers. */
const FIELDS = ["lock", "hastate", "ha", "volid", "storage", "shared", "t", "node"];

function select(data: unknown, path: string): unknown {
  if (typeof data === "string") return data.startsWith("UPID:") ? data.split(":")[5] : data;
  if (typeof data !== "object" || data === null) return data;
  const isList = path.includes("resources");
  const rows = [data]
    .flat()
    .map((row) =>
      Object.entries(record(row)).filter(([key]) => FIELDS.slice(0, isList ? 1 : undefined).includes(key)),
    );
  return new Set(rows.filter((row) => row.length > 0).map((row) => Object.fromEntries(row)));
}
