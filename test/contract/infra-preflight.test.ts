import { MockAgent } from "undici";
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from "vitest";
import { assertHypervisorReady } from "../../src/cluster/infrastructure/machines.ts";
import { selectProviders } from "../../src/clients/machines/providers.ts";
import { preflight } from "../../src/clients/machines/proxmox/preflight.ts";
import { ROLE_PRIVILEGES } from "../../src/clients/machines/proxmox/privileges.ts";
import { withProxmox } from "../../src/clients/machines/proxmox/proxmox-client.ts";
import { schematicId, TALOS_FACTORY } from "../../src/clients/talos/schematic.ts";
import type { CastleNode } from "../../src/spec/castle.ts";
import * as http from "../../src/support/http.ts";
import { fakeCastles } from "../fixtures/talos/fake-castle.ts";
import { TestLab } from "./hypervisor/lab.ts";
import { testCastle } from "./infra-castle.ts";

const grants = {
  "/": ROLE_PRIVILEGES,
  "/mapping": ["Mapping.Use"],
  "/storage/private": ["Pool.Audit"],
  "/sdn/zones/localnetwork/vmbr0/66": ["SDN.Audit"],
};
const card = { mac: "BC:24:11:00:09:01", bridge: "vmbr0", dhcp: true };
const createCastle = fakeCastles();
let lab: TestLab;

beforeAll(async () => {
  lab = await TestLab.start({
    grants,
    bridges: ["vmbr0", "jumbo", "inner"],
    bridgeOptions: {
      jumbo: { mtu: "9000", bridge_ports: "", bridge_vlan_aware: 1 },
      inner: { bridge_ports: "" },
    },
    mappings: [
      { type: "pci", id: "igpu", map: ["node=pve1,path=0000:00:02.0", "node=pve2,path=0000:00:02.0"] },
      { type: "pci", id: "gone", map: ["node=pve1,path=0000:01:00.0"], fault: "pci device not found" },
      { type: "usb", id: "stick", map: ["node=pve1,id=1a86:7523"] },
    ],
  });
});
afterAll(() => lab.remove());

/** The faults of two workers, on pve1 and pve2 unless the edit has a host. */
function check(edit: Partial<CastleNode>) {
  const { connection } = lab;
  const castle = testCastle({
    hypervisor: { ...connection, kind: "proxmox", insecure: false },
    nodes: testCastle()
      .nodes.slice(3)
      .map((node) => ({ ...node, disk: 1, ...edit })),
  });
  return withProxmox(connection, (client) => preflight(castle, connection, { client }));
}

it.each<Partial<CastleNode>>([
  { pci: [{ mapping: "igpu" }] },
  { host: "pve1", pci: [{ mapping: "igpu", mdev: "i915-GVTg_V5_4" }] },
  {
    nics: [
      { ...card, vlan: 40 },
      { ...card, bridge: "jumbo", vlan: 40, mtu: 9000 },
    ],
  },
])("accepts %j", async (edit) => {
  expect(await check(edit)).toEqual([]);
});

it.each<[string, Partial<CastleNode>]>([
  ["there is no PCI mapping gpu, found igpu, gone", { pci: [{ mapping: "gpu" }] }],
  ["igpu has 1 device on pve1, expected 2", { host: "pve1", pci: [{ mapping: "igpu" }] }],
  ["pci device not found", { host: "pve1", pci: [{ mapping: "gone", mdev: "half" }] }],
  ["stick has 0 devices on pve2, expected 1 for fortress-worker-2", { usb: [{ mapping: "stick" }] }],
  ["no bridge vmbr9 on pve1, pve2", { nics: [{ ...card, bridge: "vmbr9" }] }],
  ["MTU 1500, but a network card needs 9000", { nics: [{ ...card, mtu: 9000 }] }],
  ["cannot carry VLAN 40", { nics: [{ ...card, bridge: "inner", vlan: 40 }] }],
  ["lacks SDN.Use", { nics: [{ ...card, vlan: 66 }] }],
  ["no storage fast on pve1, pve2", { datastore: "fast" }],
  ["no storage slow on pve1, found", { host: "pve1", disks: [{ size: 1, datastore: "slow" }] }],
  ["lacks Datastore.AllocateSpace", { disks: [{ size: 1, datastore: "private" }] }],
])("finds: %s", async (text, edit) => {
  expect((await check(edit)).map(({ message }) => message)).toEqual([expect.stringContaining(text)]);
});

it("asks for Mapping.Use only if the spec has a device", async () => {
  grants["/mapping"] = [];
  onTestFinished(() => void grants["/mapping"].push("Mapping.Use"));
  expect(await check({})).toEqual([]);
  const hints = (await check({ pci: [{ mapping: "igpu" }] })).map(({ hint }) => hint);
  expect(hints).toEqual([expect.stringContaining("pveum role modify Castle --privs Mapping.Use --append 1")]);
});

it("accepts any hardware in a lab", async () => {
  const open = await TestLab.start({ hasAnyHardware: true });
  onTestFinished(() => open.remove());
  const { network, nodes } = testCastle();
  const edit = {
    disk: 1,
    datastore: "fast",
    nics: [{ ...card, bridge: "vmbr9" }],
    pci: [{ mapping: "gpu" }],
  };
  const castle = testCastle({
    network: { ...network, mtu: 9000, vlan: 30 },
    nodes: nodes.map((node) => ({ ...node, ...edit })),
  });
  expect(
    await withProxmox(open.connection, (client) => preflight(castle, open.connection, { client })),
  ).toEqual([]);
});

it("accepts a VLAN in a lab whose daemon reports a bridge without VLANs", async () => {
  const { network, nodes } = testCastle();
  const castle = testCastle({
    network: { ...network, vlan: 30 },
    nodes: nodes.map((node) => ({ ...node, disk: 1 })),
  });
  const connection = { ...lab.connection, bridge: "inner" };
  expect(await withProxmox(connection, (client) => preflight(castle, connection, { client }))).toEqual([]);
});

it("refuses to replace a machine until the Image Factory has its image", async () => {
  const extensions = ["siderolabs/iscsi-tools"];
  const agent = new MockAgent();
  agent.disableNetConnect();
  const { sendRequest } = http;
  const spy = vi
    .spyOn(http, "sendRequest")
    .mockImplementation((url, request) => sendRequest(url, { ...request, dispatcher: agent }));
  onTestFinished(() => spy.mockRestore());
  const factory = agent.get(TALOS_FACTORY);
  factory
    .intercept({ method: "POST", path: "/schematics" })
    .reply(201, { id: schematicId(extensions) })
    .times(2);
  for (const status of [400, 200]) factory.intercept({ method: "HEAD", path: /^\/image\// }).reply(status);

  const nodes = testCastle().nodes.map((node) => ({ ...node, disk: 1, extensions }));
  const { run } = await createCastle(() => undefined, testCastle({ nodes }));
  const onProxmox = {
    ...run,
    infrastructure: { ...run.infrastructure, provider: selectProviders(lab.connection) },
  };
  const replace = () => assertHypervisorReady(onProxmox, nodes.slice(4), nodes);
  await expect(replace()).rejects.toThrow("the factory has no such Talos image");
  await replace();
  expect(agent.pendingInterceptors()).toEqual([]);
});
