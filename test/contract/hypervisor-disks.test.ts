import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { ROLE_PRIVILEGES } from "../../src/clients/machines/proxmox/privileges.ts";
import { type Body, record, TestLab } from "./hypervisor/lab.ts";
import { type Recorded, readRecording } from "./hypervisor/recording.ts";

/** Lines of the recording that are not replayed, by the reason. */
const LEFT_OUT = {
  "inventory calls of the CSI plugin; answers.jsonl has those that castle makes": [1, 2, 3, 4, 5, 6, 7],
  "a volume is copied, which castle never does": [19],
  "a single mapping is read or created, which castle never does": [56, 80, 81],
};
const IMAGE = "talos-v1.14.1-376567988ad3-keep.qcow2";
const RAW_PCI = "0000:7f:00.0";

const recording = readRecording("answers-disks.jsonl");
const replayed = recording.filter(({ line }) => !Object.values(LEFT_OUT).flat().includes(line));
const grants = { "/": [...ROLE_PRIVILEGES] };
const stick = { type: "usb" as const, id: "stick", map: ["node=pve1,id=1a86:7523"] };
let lab: TestLab;

/** What happened before a line and was not recorded. */
const BEFORE: Readonly<Record<number, () => unknown>> = {
  8: () => Promise.all([createMachine(191_000, readConfig(26)), createMachine(191_100, readConfig(16))]),
  57: () => Promise.all([191_000, 191_001, 191_002].map((vmid) => createMachine(vmid, readConfig(71)))),
  62: () => lab.editAsRoot(191_000, { hostpci0: RAW_PCI }),
  64: () => lab.editAsRoot(191_000, { hostpci0: null }),
  78: () => grants["/"].push("Mapping.Use"),
  93: () => lab.editAsRoot(191_001, { hostpci0: RAW_PCI }),
  99: () => Object.assign(stick, { fault: "usb device '1a86:7523' not found" }),
  100: () => Object.assign(stick, { fault: undefined }),
  108: () => lab.editAsRoot(500, { hostpci0: RAW_PCI, serial0: "socket" }),
  113: () => lab.editAsRoot(500, { hostpci0: null, serial0: null }),
};

describe("the hypervisor treats disks and devices as Proxmox VE 9.2.11 did, call after call", () => {
  beforeAll(async () => {
    lab = await TestLab.start({
      hosts: ["pve1"],
      grants,
      bridges: ["vmbr0", "vmbr1"],
      bridgeOptions: { vmbr1: { mtu: "9000" } },
      mappings: [{ type: "pci", id: "gpu", map: [`node=pve1,path=${RAW_PCI},id=8086:1234`] }, stick],
      storages: [
        { name: "local", type: "dir", content: ["import"] },
        { name: "disks", type: "dir", content: ["images"], path: "/mnt/disks" },
      ],
      talosVersions: ["v1.14.1"],
    });
    const url = "https://factory.talos.dev/image/0/v1.14.1/nocloud-amd64.qcow2";
    await lab.task("POST", "nodes/pve1/storage/local/download-url", {
      content: "import",
      filename: IMAGE,
      url,
    });
  });
  afterAll(() => lab.remove());

  it.each(replayed)("$line: $status to $method $path", async (recorded: Recorded) => {
    const { line, method, path, form, status, reason, answer, taskEnd } = recorded;
    await BEFORE[line]?.();
    const reply = await lab.send(method, path, { form, token: "right" });
    const data = reply.body?.["data"];
    const ended = String(data).startsWith("UPID:") ? await lab.taskEnd(String(data)) : undefined;
    expect([reply.status, reply.reason, reply.body?.["message"]]).toEqual([
      status,
      reason,
      answer?.["message"],
    ]);
    expect(normalize(data)).toEqual(normalize(answer?.["data"]));
    // The warnings are QEMU's.
    expect(ended).toBe(taskEnd?.trimEnd().replace(/^WARNINGS: \d+$/, "OK"));
  });
});

/** Values that are random, or depend on the time or on the files of a real storage. */
const VOLATILE = new Set(["ctime", "digest", "meta", "parent", "smbios1", "used", "vmgenid"]);

function normalize(data: unknown): unknown {
  if (typeof data === "string") {
    return data.startsWith("UPID:")
      ? data.split(":")[5]
      : data.replace(/[\dA-F:]{17}(?=,bridge=vmbr1)/, "MAC");
  }
  if (Array.isArray(data)) {
    return new Set(data.filter((row) => !VOLATILE.has(String(record(row)["key"]))).map(normalize));
  }
  if (typeof data !== "object" || data === null) return data;
  const stable = Object.entries(data).filter(([key]) => !VOLATILE.has(key));
  return Object.fromEntries(stable.map(([key, value]) => [key, normalize(value)]));
}

function readConfig(line: number): Body {
  const config = record(normalize(recording[line - 1]?.answer?.["data"]));
  return Object.fromEntries(Object.entries(config).map(([key, value]) => [key, String(value)]));
}

async function createMachine(vmid: number, config: Body): Promise<void> {
  const scsi0 = String(config["scsi0"]).replace(/^[^,]+/, `disks:0,import-from=local:import/${IMAGE}`);
  await lab.task("POST", "nodes/pve1/qemu", { ...config, vmid, scsi0, ide2: "disks:cloudinit", start: 1 });
  await lab.task("PUT", `nodes/pve1/qemu/${vmid}/resize`, { disk: "scsi0", size: "20G" });
}
