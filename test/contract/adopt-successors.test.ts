import { afterAll, afterEach, beforeAll, expect, it, vi } from "vitest";
import { stringify } from "yaml";
import { privileges } from "../../src/lab/hypervisor/api/privilege.ts";
import type { MachineRun } from "../../src/clients/machines/provider.ts";
import { surveyMachines } from "../../src/clients/machines/proxmox/adopt-survey.ts";
import { ROLE_PRIVILEGES } from "../../src/clients/machines/proxmox/privileges.ts";
import { createProxmoxProvider } from "../../src/clients/machines/proxmox/provider.ts";
import { ProxmoxClient } from "../../src/clients/machines/proxmox/proxmox-client.ts";
import { locateTerraform } from "../../src/clients/machines/terraform-program.ts";
import { parseDraft } from "../../src/features/adopt/draft.ts";
import { draftShapes } from "../../src/features/adopt/draft-nodes.ts";
import type { SecretValues } from "../../src/clients/secrets/store.ts";
import { keepReplaced, withNewMachines, withReplaced } from "../../src/spec/adoption.ts";
import { known } from "../../src/spec/known.ts";
import { part } from "../fixtures/parts.ts";
import {
  ASH,
  createHandmadeMachines,
  ELM,
  ELM_MAC,
  OAK,
  OAK_MAC,
  OTHER_MAC,
} from "./hypervisor/handmade-machines.ts";
import { runReplication } from "../fixtures/replication-jobs.ts";
import { POOL_GRANTS } from "./hypervisor/one-machine.ts";
import { type TestProxmox, startProxmox } from "./infra-hypervisor.ts";

const signal = new AbortController().signal;
const grants: Record<string, readonly string[]> = { "/": privileges };
let proxmox: TestProxmox;
let scheduler: NodeJS.Timeout;
let stored: SecretValues = {};
let shapes = draftShapes();
let original: { memberships: unknown; oak: object; elm: object };

const getDatacenter = () => known(proxmox.lab.hypervisor.datacenter);
const getMachine = (vmid: number) => getDatacenter().fleet.get("pve1", vmid);
const listWarnings = () => proxmox.events.flatMap((event) => (event.type === "warning" ? event.message : []));

interface Variant {
  readonly hasAsh?: boolean;
  readonly hasShapes?: boolean;
  readonly pool?: string;
}

async function open({ hasAsh = false, hasShapes = true, pool }: Variant = {}) {
  const { shared, own } = hasShapes ? shapes : draftShapes();
  const entry = (name: string) => ({ contract: "v1.11", platform: "nocloud", vm: own.get(name) });
  const size = { cores: 4, memory: "4GiB", disk: "20GiB", cpuType: "host" };
  const castle = parseDraft(
    stringify({
      castle: "home",
      hypervisor: { proxmox: { endpoint: proxmox.connection.endpoint, node: "pve1", insecure: true } },
      network: { cidr: "192.0.2.0/24", gateway: "192.0.2.1" },
      talos: { version: "v1.11.5" },
      kubernetes: { version: "v1.34.4" },
      nodes: {
        controlPlanes: { names: ["oak"], from: "192.0.2.11", ...size },
        workers: {
          names: hasAsh ? ["elm", "ash"] : ["elm"],
          from: "192.0.2.21",
          ...size,
          machine: "q35",
          disks: [{ size: "10GiB" }, { size: "30GiB" }],
        },
        overrides: {
          oak: { vmid: OAK, mac: OAK_MAC },
          elm: { vmid: ELM, mac: ELM_MAC },
          ...(hasAsh && { ash: { vmid: ASH } }),
        },
      },
      adopted: {
        vm: shared,
        nodes: { oak: entry("oak"), elm: entry("elm"), ...(hasAsh && { ash: { like: "elm" } }) },
      },
    }),
  );
  const provider = createProxmoxProvider({ ...proxmox.connection, ...(pool !== undefined && { pool }) });
  const manager = known(provider.manager);
  const run: MachineRun = {
    castle: withReplaced(castle, await manager.listReplaced({ castle, signal })),
    signal,
    store: {
      get: async (name) => stored[name],
      put: async (values) => void (stored = { ...stored, ...values }),
    },
    report: (event) => proxmox.events.push(event),
    home: { terraform: proxmox.directory },
    programs: { terraform: await locateTerraform(), terraformConfig: proxmox.cliConfig },
    provideImages: () => Promise.resolve(),
  };
  const select = (name: string) => run.castle.nodes.filter((node) => node.name === name);
  return { run, manager, select, disks: known(provider.disks) };
}

async function up(variant?: Variant) {
  const { run, manager } = await open(variant);
  return manager.apply(run, {
    check: () => Promise.resolve(),
    after: Promise.resolve(),
    onRunning: () => undefined,
  });
}

async function remove(name: string, variant?: Variant): Promise<void> {
  const { run, manager, disks, select } = await open(variant);
  await disks.keepAdopted(run, select(name), run.report);
  await manager.remove(run, "machines", [name]);
}

async function compare(name: string, variant?: Variant) {
  const { run, manager, select } = await open(variant);
  const { notes } = await manager.describeDifferences(run, select(name), select(name));
  return notes.filter((note) => !note.includes("its replicas"));
}

function readHardware(vmid: number): object {
  const entries = Object.entries(getMachine(vmid).options).filter(
    ([key]) => !/^(meta|vmgenid|tags|boot|ide2)$/.test(key),
  );
  return Object.fromEntries(entries.map(([key, value]) => [key, value.replace(/-disk-\d+/, "")]));
}

function readMemberships(): unknown {
  const { memberships } = getDatacenter();
  const { backups, rules, replications, acl, resources } = memberships;
  const sorted = [backups, rules, replications, acl].map((rows) => new Set(rows));
  return structuredClone([
    ...sorted,
    resources,
    memberships.getFirewall(ELM),
    getMachine(OAK).pool,
    getMachine(ELM).pool,
  ]);
}

beforeAll(async () => {
  proxmox = await startProxmox(await part("terraform-provider-proxmox"), {
    grants,
    // Only ZFS can be replicated.
    storages: [
      { name: "local", type: "dir", content: ["iso", "import", "images"] },
      { name: "local-lvm", type: "zfspool", isSparse: true, content: ["images"] },
    ],
    bridges: ["vmbr0", "vmbr1"],
    bridgeOptions: { vmbr1: { bridge_vlan_aware: 1 } },
  });
  const { lab } = proxmox;
  vi.spyOn(lab.driver, "hasBeenReady").mockResolvedValue(false);
  await createHandmadeMachines(lab);
  scheduler = setInterval(() => runReplication(getDatacenter()), 500);
  original = { memberships: readMemberships(), oak: readHardware(OAK), elm: readHardware(ELM) };
  lab.editAsRoot(ELM, { args: "-fw_cfg name=opt/key,string=private" });
});
afterEach(() => void proxmox.events.splice(0));
afterAll(() => {
  clearInterval(scheduler);
  return proxmox.lab.remove();
});

it("describes the machines in a few lines, and names only what a new one cannot have", async () => {
  const nodes = Object.entries({ oak: OAK_MAC, elm: ELM_MAC }).map(([name, mac]) => ({
    name,
    mac,
    cards: [{ mac, dhcp: false, address: undefined }],
  }));
  const survey = await surveyMachines(proxmox.connection, nodes, signal);
  shapes = draftShapes(survey.machines);
  expect([shapes.shared, shapes.own.get("oak")]).toEqual([
    { scsihw: "virtio-scsi-single" },
    { startup: "order=1" },
  ]);
  const { run, manager } = await open();
  expect(survey.review(run.castle)).toMatchObject({
    obstacles: [],
    notes: ["elm: a new VM would lack args, which only root can set"],
  });
  await manager.adopt(run, run.castle.nodes);
  await manager.record(run, run.report);
});

it("needs castle.yaml only for the first card's network while the old machine is known", async () => {
  expect((await compare("elm", { hasShapes: false })).slice(1)).toEqual([
    expect.stringContaining("add bridge=vmbr1,tag=20 to adopted.nodes.elm.vm.net1"),
  ]);
});

it("brings back lost machines with their hardware and memberships", async () => {
  await proxmox.lab.call("DELETE", `cluster/replication/${ELM}-0`);
  runReplication(getDatacenter());
  for (const vmid of [OAK, ELM]) {
    await proxmox.lab.task("POST", `nodes/pve1/qemu/${vmid}/status/stop`);
    await proxmox.lab.task("DELETE", `nodes/pve1/qemu/${vmid}?purge=1`);
  }
  await up();
  expect([readHardware(OAK), readHardware(ELM)]).toMatchObject([original.oak, original.elm]);
  expect(readHardware(ELM)).not.toHaveProperty("net0");
  expect(readMemberships()).toEqual(original.memberships);
  expect(listWarnings()).toEqual([]);
  expect(await compare("elm")).toEqual([]);
  expect(await up()).toMatchObject({ clean: true });
});

it("completes a replacement that was interrupted between two firewall rules, before the machine starts", async () => {
  await remove("elm");
  const client = new ProxmoxClient(proxmox.connection);
  const write = client.write.bind(client);
  const spy = vi.spyOn(ProxmoxClient.prototype, "write").mockImplementation(async (...request) => {
    await write(...request);
    if (request[1].endsWith("firewall/rules")) throw new Error("killed");
  });
  await expect(up()).rejects.toThrow("killed");
  spy.mockRestore();
  await client.close();
  expect(await proxmox.lab.status(ELM)).toBe("stopped");
  await up();
  expect(readHardware(ELM)).toMatchObject(original.elm);
  expect(readMemberships()).toEqual(original.memberships);
  expect(getMachine(ELM).options["tags"]).toBe(
    "castle;castle-home;castle.disks.scsi0.virtio0;castle.inherited;worker",
  );
});

it("gives an added node the shape and the memberships of its sibling, without its identity", async () => {
  expect(await compare("ash", { hasAsh: true })).toEqual([
    expect.stringContaining("the permission PVEVMUser of family"),
  ]);
  await up({ hasAsh: true });
  const { options, pool } = getMachine(ASH);
  const { memberships } = getDatacenter();
  expect(options).toMatchObject({
    machine: "pc-q35-8.1",
    net1: expect.stringContaining("tag=20"),
    net3: expect.stringMatching(/^e1000=.*trunks=30;40/),
  });
  const text = JSON.stringify([options, memberships.getFirewall(ASH).rules]);
  for (const own of [
    ELM_MAC,
    OTHER_MAC,
    "serial=",
    "wwn=",
    "Ask Ann",
    "192.0.2.21",
    getMachine(ELM).options["smbios1"],
  ])
    expect(text).not.toContain(own);
  expect(memberships.getFirewall(ASH).entries.get("ipfilter-net1")).toEqual([{ cidr: "192.0.2.22" }]);
  expect([pool, memberships.managed.has(ASH), memberships.replications.at(-1)?.["id"]]).toEqual([
    "k8s",
    true,
    `${ASH}-0`,
  ]);
  const { run, manager } = await open({ hasAsh: true });
  await manager.remove(run, "machines", ["ash"], true);
  expect(readMemberships()).toEqual(original.memberships);
});

it("names the privileges that castle's role lacks", async () => {
  grants["/"] = ROLE_PRIVILEGES;
  expect((await compare("elm")).slice(0, 4).map((note) => note.replace(/.* lacks /, ""))).toEqual([
    `Permissions.Modify on /vms/${ELM}`,
    "Sys.Modify on /",
    `VM.Replicate on /vms/${ELM}`,
    "Sys.Console on /",
  ]);
});

it("keeps a machine in its backup job with a pool token, and goes on without an option that is refused", async () => {
  const { memberships } = getDatacenter();
  memberships.managed.delete(OAK);
  memberships.rules = [];
  grants["/"] = privileges;
  const { run, manager } = await open();
  await manager.record(run, run.report);
  Object.assign(grants, POOL_GRANTS, { "/": [] });
  expect(await compare("oak", { pool: "k8s" })).toEqual([
    "oak: a new VM would lack startup, because the API token lacks Sys.Modify on /",
  ]);
  await remove("oak", { pool: "k8s", hasShapes: false });
  const spy = vi.spyOn(ProxmoxClient.prototype, "changeMachine").mockRejectedValueOnce(new Error("killed"));
  await expect(up({ pool: "k8s" })).rejects.toThrow("killed");
  spy.mockRestore();
  expect(getMachine(OAK).options).not.toHaveProperty("tags");
  await up({ pool: "k8s", hasShapes: false });
  expect(getMachine(OAK).options).toMatchObject({
    scsihw: "virtio-scsi-single",
    tags: "castle;castle-home;castle.inherited;controlplane",
  });
  expect(await proxmox.lab.status(OAK)).toBe("running");
  expect(listWarnings()).toEqual([expect.stringContaining("oak did not inherit the option startup")]);
  expect(memberships.backups).toContainEqual(expect.objectContaining({ vmid: `100,${OAK},${ELM}` }));
});

it("leaves castle's defaults to a machine without the tag, until it is replaced", async () => {
  proxmox.lab.editAsRoot(OAK, { tags: "castle;castle-home;controlplane" });
  const { castle } = (await open()).run;
  const parsed = { ...castle, nodes: castle.nodes.map((node) => node.declared ?? node) };
  expect(keepReplaced(parsed, castle)).toEqual(castle);
  expect(castle.nodes[0]).not.toHaveProperty("adopted");
  for (const next of [
    withNewMachines(castle, ["oak"]),
    withReplaced(castle, [{ name: "oak", inherits: true }]),
  ])
    expect(next.nodes[0]?.adopted).toMatchObject({ isSuccessor: true });
});
