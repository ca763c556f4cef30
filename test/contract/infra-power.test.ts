import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { CastleError } from "../../src/support/errors/castle-error.ts";
import { assertRestartable, restartMachine } from "../../src/clients/machines/proxmox/machine-restart.ts";
import { sortTaggedMachines } from "../../src/clients/machines/proxmox/ownership.ts";
import { preflight } from "../../src/clients/machines/proxmox/preflight.ts";
import { ProxmoxClient } from "../../src/clients/machines/proxmox/proxmox-client.ts";
import type { CastleNode } from "../../src/spec/castle.ts";
import { deriveMac } from "../../src/spec/identity.ts";
import { known } from "../../src/spec/known.ts";
import { record, TestLab } from "./hypervisor/lab.ts";
import { testCastle } from "./infra-castle.ts";

const node = { ...known(testCastle().nodes[0]), disk: 2 };
const { vmid, name, mac } = node;
const tags = "castle;castle-fortress";
let lab: TestLab;
let client: ProxmoxClient;
let warnings: string[];

beforeEach(async () => {
  lab = await TestLab.start({
    jobs: { highAvailability: new Set() },
    storages: [
      { name: "local", type: "dir", content: ["import"] },
      { name: "nas", type: "dir", content: ["import"], isShared: true },
      { name: "local-lvm", type: "lvmthin", content: ["images"] },
      { name: "tank", type: "zfspool", content: ["images"] },
      { name: "local-zfs", type: "zfspool", content: ["images"], isSparse: true },
    ],
  });
  vi.spyOn(lab.driver, "hasBeenReady").mockResolvedValue(false);
  await lab.machine(vmid, "pve1", { name, tags, net0: `virtio=${mac},bridge=vmbr0`, start: 1 });
  [client, warnings] = [new ProxmoxClient(lab.connection), []];
  await vi.waitUntil(async () => (await client.machines())[0]?.name === name, 30_000);
});
afterEach(async () => {
  await client.close();
  await lab.remove();
});

function specify(edit: Partial<CastleNode> = {}) {
  const { connection } = lab;
  const hypervisor = { ...connection, kind: "proxmox", insecure: false } as const;
  const edited = { ...node, ...edit };
  return { castle: testCastle({ hypervisor, nodes: [edited] }), node: edited, connection };
}

const askGuest = async () => lab.driver.exit(vmid, { kind: "shut-down" });
const warn = (message: string) => void warnings.push(message);

function restart(edit: Partial<CastleNode>, prepare = () => Promise.resolve()) {
  return restartMachine(client, specify(edit), { askGuest, prepare, warn, timeout: 5_000 });
}

const getMachine = () => lab.driver.machines.get(vmid);

it.each([0, 1])("restarts a machine under high availability, with agent=%i", async (agent) => {
  lab.settings.jobs?.highAvailability.add(vmid);
  lab.editAsRoot(vmid, { agent: String(agent) });
  await restart({ cores: 3 });
  expect(getMachine()).toMatchObject({ power: "running", starts: 2, config: { cores: 3 } });
  expect(lab.hypervisor.datacenter?.highAvailability.state(vmid)).toBe("started");
});

it.each([
  [{ cores: 17 }, "cannot start with 17 cores: pve1 has 16", "MAX 16 vcpus allowed"],
  [{ memory: 70_000 }, "70000 MiB of memory: pve1 has 65536", "Cannot allocate memory"],
])("refuses %j before the drain, and reverts it if the start fails", async (edit, fault, cause) => {
  await expect(assertRestartable(client, specify(edit))).rejects.toThrow(fault);
  await expect(restart(edit)).rejects.toMatchObject({
    code: "infra/start-failed",
    message: expect.stringContaining(cause),
  });
  expect(getMachine()).toMatchObject({ power: "running", config: { cores: 2, memory: 2048 } });
});

it("refuses a locked machine, and waits for a lock that appears while it is off", async () => {
  let unlock = lab.lockForBackup(vmid);
  await expect(assertRestartable(client, specify())).rejects.toMatchObject({ code: "infra/machine-locked" });
  unlock();
  const prepare = vi.fn<() => Promise<void>>(async () => unlock());
  prepare.mockImplementationOnce(async () => void (unlock = lab.lockForBackup(vmid)));
  await restart({ cores: 3 }, prepare);
  expect(warnings).toEqual([expect.stringContaining("VM is locked (backup)")]);
  expect(getMachine()).toMatchObject({ power: "running", config: { cores: 3 } });
});

it("starts the machine after the API was unreachable, and after any other error", async () => {
  const port = Number(new URL(lab.connection.endpoint).port);
  const prepare = vi.fn<() => Promise<void>>(() => lab.open(port)).mockImplementationOnce(() => lab.close());
  await restart({ cores: 3 }, prepare);
  expect(getMachine()).toMatchObject({ power: "running", config: { cores: 3 } });
  const failure = new CastleError("infra/disk-in-use", { message: "attached elsewhere" });
  await expect(restart({}, () => Promise.reject(failure))).rejects.toBe(failure);
  expect(getMachine()?.power).toBe("running");
});

it("distinguishes nodes from clones and restored backups, without a state", async () => {
  const unlisted = {
    name: "fortress-worker-1",
    tags,
    net0: `virtio=${deriveMac("fortress", "fortress-worker-1")},bridge=vmbr0`,
  };
  await lab.machine(vmid + 100, "pve1", unlisted);
  await lab.machine(500, "pve1", unlisted);
  await lab.clone(vmid, "pve1", { newid: vmid + 1, name: "my-copy" });
  await lab.clone(vmid, "pve1", { newid: vmid + 2, name: "fortress-cp-3" });
  await lab.call("PUT", `nodes/pve1/qemu/${vmid}/config`, { name: "renamed" });
  const listNames = async () => (await client.machines()).map((one) => one.name).toSorted();
  await expect.poll(listNames).toEqual(["fortress-cp-3", unlisted.name, unlisted.name, "my-copy", "renamed"]);
  const castle = testCastle({ nodes: testCastle().nodes.slice(0, 2) });
  const { own, copies } = await sortTaggedMachines(castle, await client.machines(), { client, state: [] });
  expect([own, copies].map((list) => list.map((one) => one.vmid))).toEqual([
    [vmid, vmid + 100],
    [500, vmid + 1, vmid + 2],
  ]);
});

it.each([
  [{ imageDatastore: "nas" }, {}, /storage nas on pve2, pve3 is shared/],
  [{ datastore: "tank" }, { disk: 1e6 }, /need at least 1000000 GiB.*pvesm set tank --sparse 1/],
  [{ datastore: "local-zfs" }, { disk: 1e6 }, /^\[\]$/],
  [{}, { cores: 17 }, /fortress-cp-2 cannot start with 17 cores/],
])("the preflight judges %j with %j", async (settings, edit, expected) => {
  const nodes = testCastle()
    .nodes.slice(1, 3)
    .map((one) => ({ ...one, ...edit }));
  const faults = await preflight(
    { ...specify().castle, nodes },
    { ...lab.connection, ...settings },
    { client },
  );
  expect(JSON.stringify(faults)).toMatch(expected);
  expect(record(faults[0])["hint"] ?? "").not.toContain("destroy");
});
