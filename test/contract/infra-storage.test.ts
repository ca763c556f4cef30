import { rm } from "node:fs/promises";
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from "vitest";
import { describeChange } from "../../src/clients/machines/plan.ts";
import { preflight } from "../../src/clients/machines/proxmox/preflight.ts";
import { ProxmoxClient } from "../../src/clients/machines/proxmox/proxmox-client.ts";
import { createDisks, deleteDisks } from "../../src/clients/machines/proxmox/storage/changes.ts";
import { readDiskInventory } from "../../src/clients/machines/proxmox/storage/inventory.ts";
import type { Castle, CastleNode } from "../../src/spec/castle.ts";
import { known } from "../../src/spec/known.ts";
import { part } from "../fixtures/parts.ts";
import { testCastle } from "./infra-castle.ts";
import {
  createVolume,
  editMachine,
  type TestProxmox,
  readOptions,
  startProxmox,
} from "./infra-hypervisor.ts";

const HOLDER = 8200;
const VOLUME = `local-lvm:vm-${HOLDER}-data-fortress-worker-2`;
const plane = known(testCastle().nodes[0]);
const plain = known(testCastle().nodes[4]);
const worker = { ...plain, storage: { size: 3 } };
const offline = new Set<string>();
let proxmox: TestProxmox;
let client: ProxmoxClient;

const specify = (edit: Partial<CastleNode> = {}) => testCastle({ nodes: [plane, { ...worker, ...edit }] });
const query = (castle = specify()) => ({ castle, connection: proxmox.connection, client });
const create = (castle?: Castle) => createDisks(query(castle), (event) => proxmox.events.push(event));
const listDisks = async (castle?: Castle) => (await readDiskInventory(query(castle))).disks;
const shutDown = () => proxmox.lab.task("POST", `nodes/pve2/qemu/${worker.vmid}/status/shutdown`);
const removeVolume = (host: string) =>
  client.changeHost(host, `storage/local-lvm/content/${VOLUME}`, { method: "DELETE", signal: undefined });

async function listFaults(castle = specify(), leaving: readonly CastleNode[] = []): Promise<string> {
  const faults = await preflight(castle, proxmox.connection, { client, leaving });
  return faults.map(({ message }) => message).join("\n");
}

beforeAll(async () => {
  proxmox = await startProxmox(await part("terraform-provider-proxmox"), {
    outages: { hosts: offline, agents: new Set() },
  });
  client = new ProxmoxClient(proxmox.connection);
});
afterEach(() => {
  offline.clear();
  vi.restoreAllMocks();
});
afterAll(async () => {
  await client.close();
  await proxmox.lab.remove();
});

describe("a data disk, step by step", () => {
  it("is not created under the id of someone else's VM", async () => {
    await proxmox.lab.task("POST", "nodes/pve1/qemu", { vmid: HOLDER });
    await expect(create()).rejects.toThrow(`VM ID ${HOLDER} is taken`);
    await deleteDisks(query());
    expect(await client.guests()).toHaveLength(1);
    await proxmox.lab.task("DELETE", `nodes/pve1/qemu/${HOLDER}`);
  });

  it("is created once, also after an interruption", async () => {
    const castle = specify({ storage: { size: 2 } });
    vi.spyOn(client, "changeMachine").mockRejectedValueOnce(new Error("killed"));
    await expect(create(castle)).rejects.toThrow("killed");
    await create(castle);
    expect(await readDiskInventory(query())).toMatchObject({
      holder: { vmid: HOLDER, tags: ["storage.fortress"] },
      notes: expect.stringContaining(`${VOLUME} on pve2`),
      disks: [{ node: worker.name, host: "pve2", volume: VOLUME, size: 2 }],
    });
  });

  it("is attached to an existing machine, and grows, only while that is off", async () => {
    await proxmox.terraform(testCastle({ nodes: [plane, plain] })).apply();
    const { updates } = await proxmox.terraform(specify()).apply();
    expect(updates.map(describeChange)).toEqual(["data disk none → 3G"]);
    expect(await readOptions(proxmox, worker)).not.toHaveProperty("scsi30");
    await shutDown();
    await proxmox.terraform(specify()).apply();
    expect(await listDisks()).toMatchObject([{ size: 3 }]);
    expect(await listFaults()).toBe("");
  });

  it("outlives its machine and Terraform's state", async () => {
    await rm(proxmox.directory, { recursive: true });
    await proxmox.terraform(specify()).destroy();
    expect(await client.guests()).toMatchObject([{ vmid: HOLDER }]);
    await proxmox.terraform(specify()).apply();
    expect((await readOptions(proxmox, worker))["scsi30"]).toContain(VOLUME);
    expect(await proxmox.terraform(specify()).plan()).toMatchObject({ clean: true, foreignDevices: [] });
  });

  it("is not left behind by an edit of the spec", async () => {
    expect(await listFaults(specify({ storage: { size: 2 } }))).toContain("cannot shrink from 3GiB");
    expect(await listFaults(testCastle({ nodes: [plane, plain] }), [plain])).toContain(
      "no storage for that node",
    );
    expect(await listFaults(testCastle({ nodes: [plane] }))).toContain("no such node");
    expect(await listFaults(testCastle({ nodes: [plane] }), [worker])).toBe("");
    expect(await listFaults(specify({ host: "pve3" }))).toBe("");
    expect(await listFaults(specify({ host: "pve3" }), [worker])).toContain("cannot be attached on pve3");
  });

  it("cannot be encrypted afterwards", async () => {
    const hypervisor = { ...proxmox.connection, kind: "proxmox", insecure: false } as const;
    const disks = { encryption: { key: "static", state: false } } as const;
    expect(await listFaults({ ...specify(), hypervisor, disks })).toContain("is not encrypted");
  });

  it("is one disk on shared storage, and ambiguous on local storage", async () => {
    await createVolume(proxmox, "pve3", HOLDER, `data-${worker.name}`);
    expect(await listFaults()).toContain("has 2 data disks");
    const shared = (await client.storages("pve2")).map((storage) =>
      Object.assign(storage, { shared: storage.storage === "local-lvm" }),
    );
    vi.spyOn(client, "storages").mockResolvedValue(shared);
    expect(await listFaults(specify({ host: "pve3" }), [worker])).toBe("");
    await removeVolume("pve3");
  });

  it("is neither attached twice nor deleted while attached", async () => {
    await shutDown();
    await editMachine(proxmox, worker, { delete: "scsi30" });
    await proxmox.lab.task("POST", "nodes/pve2/qemu", { vmid: 500, scsi1: VOLUME });
    await expect(proxmox.terraform(specify()).apply()).rejects.toMatchObject({ code: "infra/disk-in-use" });
    await expect(deleteDisks(query())).rejects.toMatchObject({ code: "infra/disk-in-use" });
    await proxmox.lab.task("DELETE", "nodes/pve2/qemu/500");
  });

  it("is not confused with a copy that belongs to the machine", async () => {
    await editMachine(proxmox, worker, { scsi30: "local-lvm:3,wwn=0x5000636173746c65" });
    expect(await listFaults()).toContain("is not the data disk that castle manages");
    await proxmox.lab.task("DELETE", `nodes/pve2/qemu/${worker.vmid}`);
  });

  it("is not replaced by an empty one while its host or datastore is away", async () => {
    const moved = specify({ host: "pve3" });
    offline.add("pve2");
    expect(await listFaults(moved)).toContain("cannot be reached");
    await expect(deleteDisks(query())).rejects.toThrow("cannot be reached");
    offline.add("pve1");
    await expect(create(moved)).rejects.toThrow("its host pve1 is offline");
    offline.clear();
    vi.spyOn(client, "storages").mockResolvedValue([
      { storage: "local-lvm", content: "images", active: false },
    ]);
    expect(await listFaults(moved)).toContain("cannot be reached");
  });

  it("is not replaced by an empty one while its directory is not mounted", async () => {
    const description = `- usb:${HOLDER}/vm-${HOLDER}-data-${worker.name}.raw on pve2, 3 GiB`;
    vi.spyOn(client, "options").mockResolvedValue({ description });
    vi.spyOn(client, "volumes").mockResolvedValue([]);
    await expect(create()).rejects.toThrow("cannot be reached");
  });

  it("is found again after its holder was deleted", async () => {
    await editMachine(proxmox, { ...plane, vmid: HOLDER }, { protection: 0 });
    await proxmox.lab.task("DELETE", `nodes/pve1/qemu/${HOLDER}`);
    await create();
    expect((await readDiskInventory(query())).notes).toContain(VOLUME);
    expect(JSON.stringify(proxmox.events)).not.toContain("empty data disk");
  });

  it("is replaced with a warning after it was deleted", async () => {
    await removeVolume("pve2");
    await create();
    expect(JSON.stringify(proxmox.events)).toContain("gets an empty data disk");
  });

  it("is deleted by its node's name, and the holder with the last one", async () => {
    await create(testCastle({ nodes: [{ ...plane, storage: { size: 1 } }, worker] }));
    expect(await deleteDisks(query(), [plane.name])).toMatchObject([{ node: plane.name }]);
    expect(await deleteDisks(query(testCastle()))).toMatchObject([{ volume: VOLUME }]);
    expect(await readDiskInventory(query())).toMatchObject({ holder: undefined, disks: [] });
  });
});
