import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { parse } from "yaml";
import { describeChange } from "../../src/clients/machines/plan.ts";
import { surveyMachines } from "../../src/clients/machines/proxmox/adopt-survey.ts";
import { findExtraDisks } from "../../src/clients/machines/proxmox/foreign-devices.ts";
import {
  listReplaced,
  listTagged,
  releaseMachines,
  tagAdopted,
} from "../../src/clients/machines/proxmox/handover.ts";
import { preflight } from "../../src/clients/machines/proxmox/preflight.ts";
import { type ProxmoxQuery, withProxmox } from "../../src/clients/machines/proxmox/proxmox-client.ts";
import { parseDraft } from "../../src/features/adopt/draft.ts";
import { draftSections, formatSpec } from "../../src/features/adopt/draft-spec.ts";
import type { LiveNode } from "../../src/features/adopt/read-nodes.ts";
import { withNewMachines, withReplaced } from "../../src/spec/adoption.ts";
import type { Castle } from "../../src/spec/castle.ts";
import { known } from "../../src/spec/known.ts";
import { Secret } from "../../src/support/secret.ts";
import { part } from "../fixtures/parts.ts";
import type { Body } from "./hypervisor/lab.ts";
import { editMachine, type TestProxmox, readOptions, startProxmox } from "./infra-hypervisor.ts";

const signal = new AbortController().signal;
const MACS = [
  "02:00:00:00:00:01",
  "02:00:00:00:00:02",
  "02:00:00:00:00:03",
  "02:00:00:00:00:04",
  "02:00:00:00:00:05",
];
const NAMES = ["oak", "elm", "ash", "db-1", "db-2"];
const STORAGE_MAC = "02:00:00:00:01:02";

let proxmox: TestProxmox;
let castle: Castle;

const nodes = NAMES.map((name, index): LiveNode => {
  const mac = MACS[index] ?? "";
  const storage = name === "elm" ? [{ mac: STORAGE_MAC, dhcp: false, address: "10.0.40.2/24" }] : [];
  const route = { gateway: "192.168.1.1", link: "eth0" };
  const config = {
    cluster: { controlPlane: { endpoint: "https://192.168.1.11:6443" }, discovery: { enabled: true } },
  };
  return {
    name,
    mac,
    address: `192.168.1.${11 + index}`,
    prefix: "24",
    usesDhcp: true,
    talos: "v1.11.5",
    kubelet: "v1.34.4",
    architecture: "amd64",
    platform: "metal",
    schematic: undefined,
    extensions: [],
    secureBoot: false,
    role: index === 0 ? "controlplane" : "worker",
    cards: [{ mac, dhcp: true, address: undefined }, ...storage],
    config: new Secret(JSON.stringify(config)),
    network: { addresses: [], macs: new Map(), dhcpLinks: [], vips: [], route, nameServers: [] },
  };
});

async function survey() {
  const [first, ...others] = nodes;
  const found = await surveyMachines(proxmox.connection, nodes, signal);
  const cluster = {
    nodes: [known(first), ...others] as const,
    survey: found,
    proxmox: { endpoint: proxmox.connection.endpoint },
  };
  const text = formatSpec(draftSections("home", cluster, new Map()));
  return { found, spec: parse(text), castle: parseDraft(text) };
}

const getNode = (name: string) => known(castle.nodes.find((node) => node.name === name));
const ask = <T>(work: (query: ProxmoxQuery) => Promise<T>, asked = castle) =>
  withProxmox(proxmox.connection, (client) =>
    work({ castle: asked, connection: proxmox.connection, client, signal }),
  );
const findFaults = async (asked: Castle) =>
  JSON.stringify(await ask(({ client }) => preflight(asked, proxmox.connection, { client })));

beforeAll(async () => {
  proxmox = await startProxmox(await part("terraform-provider-proxmox"), { hasAnyHardware: true });
  const { lab } = proxmox;
  const url = "https://factory.talos.dev/image/0/v1.11.5/metal-amd64.iso";
  await lab.task("POST", "nodes/pve1/storage/local/download-url", {
    content: "iso",
    filename: "talos.iso",
    url,
  });
  const create = (vmid: number, index: number, more: Body) =>
    lab.task("POST", "nodes/pve1/qemu", {
      vmid,
      name: `talos-${vmid}`,
      memory: 4096,
      cores: 2,
      cpu: "host",
      net0: `virtio=${MACS[index]},bridge=vmbr0`,
      ide2: "local:iso/talos.iso,media=cdrom",
      scsi0: "local-lvm:20",
      boot: "order=scsi0;ide2",
      start: true,
      ...more,
    });
  await create(310, 0, {
    sockets: 2,
    machine: "q35",
    bios: "ovmf",
    efidisk0: "local-lvm:1",
    agent: "1",
    tags: "k8s",
  });
  await create(127, 1, {
    virtio0: "local-lvm:30",
    scsi0: "local:100",
    boot: "order=ide2;virtio0",
    net1: `virtio=${STORAGE_MAC},bridge=vmbr1,tag=40`,
  });
  await create(4711, 2, {
    scsihw: "virtio-scsi-single",
    scsi0: "local-lvm:20,iothread=1,cache=writethrough",
    balloon: 2048,
    serial0: "socket",
    startup: "order=3",
    tags: "k8s",
  });
  await create(501, 3, { memory: 8192 });
  await create(502, 4, { memory: 8192 });
  await create(900, 2, { name: "ash", start: false });
  lab.editAsRoot(4711, { usb0: "host=1-2" });
});
afterAll(() => proxmox.lab.remove());

describe("machines that were made by hand, step by step", () => {
  it("are described by their MAC addresses, with overrides for those that differ from their pool", async () => {
    const { found, spec, ...rest } = await survey();
    castle = rest.castle;
    expect(spec.nodes).toMatchObject({
      controlPlanes: { cores: 4, machine: "q35", firmware: "uefi", proxmox: { tags: ["k8s"] } },
      workers: { names: ["elm", "ash", "db-1", "db-2"] },
      overrides: { ash: { vmid: 4711 } },
    });
    expect(getNode("elm")).toMatchObject({
      disk: 30,
      disks: [{ size: 100, datastore: "local" }],
      nics: [{ vlan: 40, address: "10.0.40.2/24" }],
    });
    expect(found.review(castle).notes).toContain(
      "ash: a new VM would lack usb0: host=1-2, which only root can set",
    );
    expect(found.review(castle).obstacles).toEqual([]);
  });

  it("are not adoptable with a pending change that castle up would restart for", async () => {
    await editMachine(proxmox, getNode("oak"), { memory: 8192 });
    const { found, castle: drafted } = await survey();
    expect(found.review(drafted).obstacles).toEqual([expect.stringContaining("memory 8192 (pending)")]);
    await editMachine(proxmox, getNode("oak"), { revert: "memory" });
  });

  it("are refused before they are tagged, with a hint that destroys nothing", async () => {
    const faults = await findFaults(withNewMachines(castle, NAMES));
    expect(faults).toMatch(/castle adopt.*nodes\.overrides\.oak\.vmid/);
    expect(faults).not.toContain("destroy");
  });

  it("get two tags and nothing else, and then have an empty plan", async () => {
    const { digest: _digest, ...before } = await readOptions(proxmox, getNode("oak"));
    await ask((query) => tagAdopted(query, castle.nodes));
    expect(await readOptions(proxmox, getNode("oak"))).toMatchObject({
      ...before,
      tags: "castle-home;castle.adopted;k8s",
    });
    expect(await findFaults(castle)).toBe("[]");
    expect(await proxmox.terraform(castle).apply()).toMatchObject({ clean: true, notes: [] });
    expect((await ask(listTagged)).map(({ name }) => name).sort()).toEqual(NAMES.toSorted());
  });

  it("are refused if castle.yaml no longer lists them as adopted", async () => {
    expect(await findFaults(withReplaced(castle, [{ name: "elm", inherits: false }]))).toContain(
      "has no adopted.nodes.elm",
    );
  });

  it("follow an edit of what castle.yaml states", async () => {
    const edit = { cores: 6, disk: 40, disks: [{ size: 150, datastore: "local" }] };
    const edited = {
      ...castle,
      nodes: castle.nodes.map((node) => (node.name === "elm" ? { ...node, ...edit } : node)),
    };
    const { updates } = await proxmox.terraform(edited).plan();
    expect(updates.map(describeChange)).toEqual([
      "cores 2 → 6, disk size 30G → 40G, data disk 1 size 100G → 150G",
    ]);
  });

  it("count a data disk on scsi0 as one that Proxmox would destroy with the machine", async () => {
    const extra = await ask((query) => findExtraDisks(query, [getNode("elm")], () => undefined));
    expect(extra.map(({ key }) => key)).toEqual(["scsi0"]);
  });

  it("are replaced by machines that start with the same ID, MAC address and options", async () => {
    proxmox.lab.editAsRoot(900, { name: "ash-copy" });
    expect(await proxmox.terraform(castle).remove(["ash"])).toEqual(["ash"]);
    castle = withReplaced(castle, await ask(listReplaced));
    await proxmox.terraform(castle).apply();
    expect(await readOptions(proxmox, getNode("ash"))).toMatchObject({
      name: "ash",
      scsihw: "virtio-scsi-single",
      balloon: 2048,
      serial0: "socket",
      startup: "order=3",
      scsi0: expect.stringMatching(/cache=writethrough.*iothread=1/),
      net0: expect.stringContaining(MACS[2] ?? ""),
      tags: "castle;castle-home;castle.inherited;k8s;worker",
    });
    expect(await proxmox.terraform(castle).plan()).toMatchObject({ clean: true });
    expect(await proxmox.lab.status(4711)).toBe("running");
  });

  it("keep running without castle's tags after they are released, and castle no longer deletes them", async () => {
    expect(await ask((query) => releaseMachines(query, { terraform: proxmox.directory }))).toHaveLength(
      NAMES.length,
    );
    expect(await readOptions(proxmox, getNode("oak"))).toMatchObject({ tags: "k8s" });
    expect(await proxmox.terraform(castle).destroy()).toEqual([]);
    for (const { vmid } of castle.nodes) expect(await proxmox.lab.status(vmid)).toBe("running");
  });
});
