import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { ROLE_PRIVILEGES } from "../../src/clients/machines/proxmox/privileges.ts";
import { type Body, record, TestLab } from "./hypervisor/lab.ts";
import { generalize, readRecording } from "./hypervisor/recording.ts";

const recording = readRecording("answers-adopted.jsonl");
const jobs = {
  highAvailability: new Set<number>(),
};
const offline = new Set<string>();
let lab: TestLab;
let unlock: () => void;

const create = (vmid: number, body: Body = {}) => lab.task("POST", "nodes/pve1/qemu", { vmid, ...body });
const listGuests = async () => [(await lab.call("GET", "cluster/resources?type=vm")).data].flat().map(record);
const waitForGuest = (vmid: number, fields: object) =>
  vi.waitFor(
    async () => expect(await listGuests()).toContainEqual(expect.objectContaining({ vmid, ...fields })),
    30_000,
  );

/** Creates the machines of line 11. VM 112 is stopped on pve1, which then goes off until HA has moved it. */
async function loseHost(): Promise<void> {
  await lab.call("POST", "pools", { poolid: "castle" });
  for (const { vmid, node, ...row } of [recording[10]?.answer?.["data"]].flat().map(record)) {
    if (vmid === 700) continue;
    const body = ["name", "tags", "pool", "template"].flatMap((key) =>
      key in row ? [[key, String(row[key])] as const] : [],
    );
    await lab.machine(Number(vmid), vmid === 112 ? "pve1" : String(node), Object.fromEntries(body));
  }
  jobs.highAvailability.add(103).add(112);
  await lab.task("POST", "nodes/pve1/qemu/112/status/shutdown");
  await waitForGuest(112, { hastate: "stopped" });
  offline.add("pve1");
  await waitForGuest(112, { node: "pve2", status: "stopped" });
  offline.clear();
  await waitForGuest(103, { status: "running" });
  await waitForGuest(9000, { status: "stopped" });
}

/** What happened before a line and was not recorded. */
const BEFORE: Readonly<Record<number, () => unknown>> = {
  1: () => create(700, { name: "probe", boot: " " }),
  9: () =>
    lab.call("PUT", "nodes/pve1/qemu/700/config", {
      description: "Küche: 100% k8s",
      rng0: "source=/dev/urandom",
      cpulimit: 1.5,
      watchdog: "model=i6300esb,action=reset",
      hotplug: 0,
      vga: "type=virtio",
    }),
  10: () => (unlock = lab.lock(700, "snapshot-delete")),
  11: () => {
    unlock();
    return loseHost();
  },
  14: () => create(701),
};

describe("the hypervisor treats options, locks and a lost host as Proxmox VE did, call after call", () => {
  beforeAll(async () => {
    lab = await TestLab.start({
      grants: { "/": ROLE_PRIVILEGES },
      jobs,
      outages: { hosts: offline },
      registeredTags: ["prod"],
      poolBackups: { nightly: "k8s" },
      extras: new Map([
        [700, { firewallRules: [{ type: "in", action: "ACCEPT", source: "192.168.1.0/24" }] }],
        [701, { snapshots: ["before-upgrade"] }],
      ]),
      storages: [
        { name: "local", type: "dir", content: ["import"] },
        { name: "local-lvm", type: "dir", content: ["images"] },
      ],
    });
  });
  afterAll(() => lab.remove());

  it.each(recording)("$line: $status to $method $path", async (recorded) => {
    const { line, method, path, form, status, reason, answer, taskEnd } = recorded;
    await BEFORE[line]?.();
    const reply = await lab.send(method, path, { form, token: "right" });
    const data = reply.body?.["data"];
    expect([reply.status, reply.reason]).toEqual([status, reason]);
    expect(typeof data === "string" ? await lab.taskEnd(data) : undefined).toBe(taskEnd);
    expect(generalize(reply.body)).toEqual(generalize(answer));
  });
});
