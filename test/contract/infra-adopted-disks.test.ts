import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { afterAll, afterEach, beforeAll, expect, it, vi } from "vitest";
import { loadCastle } from "../../src/cluster/config/spec-file.ts";
import { keepDisks, returnDisks } from "../../src/clients/machines/proxmox/adopted-disks/transfer.ts";
import { listReplaced } from "../../src/clients/machines/proxmox/handover.ts";
import { preflight } from "../../src/clients/machines/proxmox/preflight.ts";
import { ProxmoxClient, type ProxmoxQuery } from "../../src/clients/machines/proxmox/proxmox-client.ts";
import { withReplaced } from "../../src/spec/adoption.ts";
import { known } from "../../src/spec/known.ts";
import { castle, fakeTerminal } from "../fixtures/cli-context.ts";
import { part, partsStore } from "../fixtures/parts.ts";
import { type TestProxmox, startProxmox } from "./infra-hypervisor.ts";

const [VMID, HOLDER, MAC] = [301, 9_000_301, "02:00:00:00:00:01"];
const UUID = "uuid=0b0e7a52-0000-4000-8000-000000000301";
const extras = new Map<number, { snapshots: string[] }>();
let proxmox: TestProxmox;
let client: ProxmoxClient;

function describeTerminal() {
  const { folder, token } = proxmox.lab;
  const { env } = fakeTerminal({ cwd: folder }).context;
  return { cwd: folder, env: { ...env, CASTLE_PARTS: partsStore.objects.root, PROXMOX_VE_API_TOKEN: token } };
}

// Without secrets, castle cannot tell that the machine has no volumes.
const down = async (...flags: string[]): Promise<unknown> =>
  JSON.parse((await castle(describeTerminal(), "down", "--accept-data-loss", "-o", "json", ...flags)).stdout);
const listIds = async () => (await client.machines()).map(({ vmid }) => vmid);
const getFile = () => known(proxmox.lab.hypervisor.datacenter).file;

function writeSpec({ host = "pve1", size = 200, more = "" } = {}): Promise<void> {
  return writeFile(
    join(proxmox.lab.folder, "castle.yaml"),
    `castle: home
hypervisor: { proxmox: { endpoint: "${proxmox.connection.endpoint}", node: ${host}, insecure: true } }
network: { cidr: 192.0.2.0/24, gateway: 192.0.2.1 }
nodes:
  controlPlanes: { names: [oak], from: 192.0.2.11, workloads: true, disk: 32GiB, disks: [{ size: 10GiB }, { size: ${size}GiB }, { size: 30GiB }] }
  workers: { count: 0 }
  overrides: { oak: { vmid: ${VMID}, mac: "${MAC}" } }
adopted: { nodes: { oak: { contract: v1.11, platform: nocloud } } }
${more}`,
  );
}

async function openQuery(): Promise<ProxmoxQuery> {
  const spec = (await loadCastle(fakeTerminal(describeTerminal()).context, "castle.yaml")).castle;
  const query = { castle: spec, connection: proxmox.connection, client };
  return { ...query, castle: withReplaced(spec, await listReplaced(query)) };
}

/** Each slot that has content, with that content and the slot's options. */
async function readDisks(vmid = VMID): Promise<Record<string, string>> {
  const disks: Record<string, string> = {};
  for (const [slot, option] of Object.entries(await client.options({ host: "pve1", vmid }, "next"))) {
    const volume = getFile().state.volumes.find(({ volid }) => option.startsWith(`${volid},`));
    const path = volume && getFile().locateVolume(volume);
    if (path !== undefined) disks[slot] = option.replace(/^[^,]+/, await readFile(path, "utf8"));
  }
  return disks;
}

const SAME = { scsi1: "200 GiB,backup=0,serial=tables,size=200G", virtio3: "30 GiB,size=30G" };
const ORIGINAL = { ...SAME, scsi0: "10 GiB,serial=logs,size=10G" };
/** Without a record of the old machine, the system disk of a new one has scsi0. */
const RETURNED = { ...SAME, scsi2: ORIGINAL.scsi0 };

async function expectReturned(): Promise<void> {
  expect(await readDisks()).toEqual(RETURNED);
  expect(await listIds()).toEqual([VMID]);
  const volumes = await client.volumes("pve1", "local-lvm");
  expect(volumes.filter(({ volid }) => !volid.endsWith("cloudinit"))).toHaveLength(4);
  expect(await client.options({ host: "pve1", vmid: VMID }, "current")).toMatchObject({ smbios1: UUID });
}

/** Ends the work after this number of changes in Proxmox. @returns whether it got that far */
async function interrupt(changes: number, work: (query: ProxmoxQuery) => Promise<void>): Promise<boolean> {
  const [dying, killed] = [new ProxmoxClient(proxmox.connection), new Error("killed")];
  let left = changes;
  const count = () => ((left -= 1) === 0 ? Promise.reject(killed) : undefined);
  dying.changeMachine = (...request) => client.changeMachine(...request).then(count);
  dying.changeHost = (...request) => client.changeHost(...request).then(count);
  const error = await work({ ...(await openQuery()), client: dying }).catch((cause: unknown) => cause);
  await dying.close();
  expect(error).toBe(left === 0 ? killed : undefined);
  return left === 0;
}

const keep = (query: ProxmoxQuery) => keepDisks(query, query.castle.nodes, () => undefined);
const giveBack = (query: ProxmoxQuery) => returnDisks(query, known(query.castle.nodes[0]));

// castle has no secrets of this machine, so it talks only to the hypervisor.
beforeAll(async () => {
  const talosVersions: string[] = [];
  proxmox = await startProxmox(await part("terraform-provider-proxmox"), { talosVersions, extras });
  client = new ProxmoxClient(proxmox.connection);
  vi.stubEnv("TF_CLI_CONFIG_FILE", proxmox.cliConfig);
  await writeSpec();
  const { version } = (await openQuery()).castle.talos;
  talosVersions.push(version);
  await proxmox.lab.task("POST", "nodes/pve1/storage/local/download-url", {
    content: "import",
    filename: "talos.qcow2",
    url: `https://factory.talos.dev/image/0/${version}/nocloud-amd64.qcow2`,
  });
  await proxmox.lab.task("POST", "nodes/pve1/qemu", {
    vmid: VMID,
    name: "talos-one",
    tags: "castle-home;castle.adopted",
    smbios1: UUID,
    net0: `virtio=${MAC},bridge=vmbr0`,
    virtio0: "local-lvm:0,import-from=local:import/talos.qcow2",
    scsi0: "local-lvm:10,serial=logs",
    scsi1: "local-lvm:200,serial=tables,backup=0",
    virtio3: "local-lvm:30",
    boot: "order=virtio0",
    start: true,
  });
  for (const volume of getFile().state.volumes.filter(({ talos }) => talos === undefined)) {
    volume.file = String(volume.size);
    const path = known(getFile().locateVolume(volume));
    await mkdir(dirname(path), { recursive: true });
    await writeFile(path, `${volume.size / 1024 ** 3} GiB`);
  }
});
afterEach(async () => {
  extras.clear();
  await writeSpec();
});
afterAll(async () => {
  vi.unstubAllEnvs();
  await client.close();
  await proxmox.lab.remove();
});

it.each([
  ["qm delsnapshot 301 old", () => extras.set(VMID, { snapshots: ["old"] })],
  ["migrate VM 301 to pve2", () => writeSpec({ host: "pve2" })],
  ["scsi1 cannot shrink", () => writeSpec({ size: 100 })],
])("down refuses before it stops the machine: %s", async (text, prepare) => {
  await prepare();
  expect(await down("--yes")).toMatchObject({
    code: "infra/preflight",
    message: expect.stringContaining(text),
  });
  expect(await proxmox.lab.status(VMID)).toBe("running");
});

it("down does not put disks into another VM that has the holder's ID", async () => {
  await proxmox.lab.task("POST", "nodes/pve1/qemu", { vmid: HOLDER });
  expect(await down("--yes")).toMatchObject({ message: expect.stringContaining(`VM ID ${HOLDER} is taken`) });
  await proxmox.lab.task("DELETE", `nodes/pve1/qemu/${HOLDER}`);
});

it("the disks count as destroyed with --delete-volumes, and if one of them may have EPHEMERAL", async () => {
  const destroyed = { keptDisks: [], extraDisks: { length: 3 } };
  expect(await down("--dry-run", "--delete-volumes")).toMatchObject(destroyed);
  await writeSpec({
    more: 'talos: { patches: [{ apiVersion: v1alpha1, kind: VolumeConfig, name: EPHEMERAL, provisioning: { diskSelector: { match: "!system_disk" } } }] }',
  });
  expect(await down("--dry-run")).toMatchObject(destroyed);
});

it("a transfer that is interrupted after any change continues in either direction", async () => {
  const query = await openQuery();
  for (const [first, second] of [
    [keep, keep],
    [keep, giveBack],
    [giveBack, keep],
    [giveBack, giveBack],
  ] as const) {
    for (let changes = 1, isCut = true; isCut; changes += 1) {
      if (first === giveBack) await keep(query);
      isCut = await interrupt(changes, first);
      await second(query);
      expect(await readDisks(second === keep ? HOLDER : VMID)).toEqual(ORIGINAL);
      await giveBack(query);
      expect(await listIds()).toEqual([VMID]);
    }
  }
});

it("in a resource pool, a holder that an interruption has left without tags is used again", async () => {
  await client.makePool("talos", "");
  const connection = { ...proxmox.connection, pool: "talos" };
  await interrupt(2, (query) => keep({ ...query, connection }));
  expect((await client.machines())[1]).toMatchObject({ vmid: HOLDER, pool: "talos", tags: [] });
  await keep({ ...(await openQuery()), connection });
  expect(await readDisks(HOLDER)).toEqual(ORIGINAL);
  await giveBack(await openQuery());
});

it("up returns the disks to an old machine that was started without them", async () => {
  await interrupt(4, keep);
  await proxmox.lab.task("POST", `nodes/pve1/qemu/${VMID}/status/start`);
  await proxmox.terraform((await openQuery()).castle).apply();
  expect(await readDisks()).toEqual(ORIGINAL);
});

it("down keeps the disks in a protected VM", async () => {
  const volume = expect.stringContaining(`vm-${HOLDER}-`);
  expect(await down("--yes")).toMatchObject({
    extraDisks: [],
    keptDisks: [10, 200, 30].map((size) => ({ node: "oak", size, volume })),
  });
  expect(await listIds()).toEqual([HOLDER]);
  expect(await readDisks(HOLDER)).toEqual(ORIGINAL);
  expect((await proxmox.lab.call("DELETE", `nodes/pve1/qemu/${HOLDER}`)).reason).toContain("protection");
});

it("up refuses to create the machine on another host", async () => {
  await writeSpec({ host: "pve2" });
  expect(await preflight((await openQuery()).castle, proxmox.connection, { client })).toContainEqual(
    expect.objectContaining({ hint: expect.stringContaining("nodes.overrides.oak.host: pve1") }),
  );
});

it("up attaches them to the new machine, without any state", async () => {
  await rm(proxmox.directory, { recursive: true });
  const spec = (await openQuery()).castle;
  await proxmox.terraform(spec).apply();
  await expectReturned();
  expect(await proxmox.lab.status(VMID)).toBe("running");
  expect(await proxmox.terraform(spec).plan()).toMatchObject({ clean: true, notes: [], foreignDevices: [] });
});

it("they survive the next machine too, if up is interrupted and its state is lost", async () => {
  const query = await openQuery();
  await keep(query);
  await proxmox.terraform(query.castle).remove(["oak"]);
  const change = vi.spyOn(ProxmoxClient.prototype, "changeMachine").mockRejectedValue(new Error("killed"));
  await expect(proxmox.terraform(query.castle).apply()).rejects.toThrow("killed");
  change.mockRestore();
  expect(await proxmox.lab.status(VMID)).toBe("stopped");
  await rm(proxmox.directory, { recursive: true });
  await proxmox.terraform(query.castle).apply();
  await expectReturned();
  expect(await proxmox.lab.status(VMID)).toBe("running");
});

it("a holder is not deleted while it has a disk outside its slots", async () => {
  const query = await openQuery();
  await keep(query);
  proxmox.lab.editAsRoot(HOLDER, { protection: "0" });
  await proxmox.lab.call("PUT", `nodes/pve1/qemu/${HOLDER}/config`, { delete: "virtio3" });
  await expect(giveBack(query)).rejects.toThrow("could not reassign");
  const { unused0 } = await client.options({ host: "pve1", vmid: HOLDER }, "next");
  await proxmox.lab.call("PUT", `nodes/pve1/qemu/${HOLDER}/config`, { virtio3: known(unused0) });
  await giveBack(query);
  await expectReturned();
});

it("down --delete-volumes asks, and deletes them with their holder", async () => {
  await down("--yes");
  expect(await down("--delete-volumes")).toMatchObject({ code: "lifecycle/needs-yes" });
  expect(await down("--delete-volumes", "--yes")).toMatchObject({
    keptDisks: [],
    deletedDisks: { length: 3 },
  });
  expect([await listIds(), await client.volumes("pve1", "local-lvm")]).toEqual([[], []]);
});
