import { describe, expect, it } from "vitest";
import { parse } from "yaml";
import { credentials } from "../../../../test/fixtures/talos/node.ts";
import { CARD, fakePhysicalWorkers } from "../../../../test/fixtures/talos/physical-machine.ts";
import type { CastleNode } from "../../../spec/castle.ts";
import { getAt } from "../../../spec/config-tree.ts";
import { UNKNOWN_MAC } from "../../../spec/successor.ts";
import { Secret } from "../../../support/secret.ts";
import { identifySystemDisk } from "../../../clients/talos/block-devices.ts";
import { splitDocuments } from "../../../clients/talos/config-text.ts";
import { keepHardware } from "../../../clients/talos/physical-config.ts";
import { NodeClients } from "../node-clients.ts";
import { PhysicalInstaller } from "./installer.ts";
import { keepAddress } from "./keep-address.ts";
import { surveyMachine } from "./survey.ts";

const open = fakePhysicalWorkers();
const ADOPTED = { contract: "v1.12", platform: "metal", patches: [] };
const ADDED = { adopted: { ...ADOPTED, like: "forge" } };
const SECOND = "aa:bb:cc:00:00:00";
const OLD = "aa:bb:cc:99:99:99";
const CIDR = "192.168.1.214/24";
const STATIC = `addresses: [${CIDR}]`;
const OPEN = `{ hardwareAddr: "${UNKNOWN_MAC}" }`;

const devices = (text: string) => `machine: { network: { interfaces: [${text}] } }`;
const alias = (name: string, mac: string) =>
  `{ kind: LinkAliasConfig, name: ${name}, selector: { match: 'mac(link.permanent_addr) == "${mac}"' } }\n---\n`;
const BOND = devices(
  `{ interface: bond0, bond: { deviceSelectors: [${OPEN}, ${OPEN}] }, vlans: [{ vlanId: 20, ${STATIC} }] }`,
);
const STACK = `{ kind: BondConfig, name: bond0, links: [a, b] }\n---\n{ kind: VLANConfig, name: lan, parent: bond0, addresses: [{ address: ${CIDR} }] }`;
const listMacs = (text: string) => text.match(/(?:\w\w:){5}\w\w/g) ?? [];

/** @returns the first configuration, after checking that the next `up` would not change it */
async function install(change: Partial<CastleNode>, text: string, links = {}): Promise<string> {
  const { run, node, machine } = await open(change);
  machine.resources["LinkStatuses"] = { ...machine.resources["LinkStatuses"], ...links };
  const wanted = new Secret(text);
  const installer = new PhysicalInstaller({ ...run, confirmErase: async () => true });
  const active = (await installer.prepare(node, wanted)).config.reveal();
  await machine.enter("running");
  const clients = new NodeClients(run, credentials("fortress"));
  const kept = await keepHardware(await clients.trusted(node), node, { wanted, active }, {}).finally(() =>
    clients.close(),
  );
  expect(splitDocuments(kept.reveal())).toEqual(splitDocuments(active));
  return active;
}

describe("the disk of an adopted physical node", () => {
  it.each([
    [{ serial: " S64D ", wwid: "eui.1" }, { serial: "S64D" }],
    [{ wwid: "eui.1" }, { wwid: "eui.1" }],
    [{ serial: "0042", wwid: "eui.1" }, { wwid: "eui.1" }],
    [{}, undefined],
  ])("with %j is identified as %j", async (disk, selector) => {
    const { run, node, machine } = await open();
    machine.markInstalled();
    machine.resources["Disks"] = { ...machine.resources["Disks"], nvme0n1: { size: 5e11, ...disk } };
    expect(identifySystemDisk((await surveyMachine(run, node)).disks)).toEqual(selector);
  });

  it.each([
    "machine: { install: { disk: /dev/sda } }",
    "machine: { install: { diskSelector: { name: sda } } }",
    `{ kind: UnattendedInstallConfig, provisioning: { diskSelector: { match: 'disk.dev_path == "/dev/sda"' } } }`,
  ])("is a stable link after an installation, instead of %s", async (text) => {
    for (const change of [ADDED, { adopted: ADOPTED }]) {
      const config = await install(change, text);
      expect(config).toContain("/dev/disk/by-id/nvme-eui.0025");
      expect(config).not.toContain("sda");
    }
  });
});

const withThird = (linkState: boolean) => install(ADDED, BOND, { eno1: { hardwareAddr: OLD, linkState } });

describe("the cards of a machine with an adopted configuration", () => {
  it.each([
    [devices(`{ deviceSelector: ${OPEN}, ${STATIC} }`), [CARD]],
    [devices(`{ deviceSelector: ${OPEN}, dhcp: true }`), [CARD]],
    [
      devices(`{ deviceSelector: ${OPEN}, mtu: 9000 }, { deviceSelector: ${OPEN}, ${STATIC} }`),
      [SECOND, CARD],
    ],
    [BOND, [CARD, SECOND]],
    [alias("a", UNKNOWN_MAC) + alias("b", CARD) + STACK, [SECOND, CARD]],
    [devices(`{ interface: br0, bridge: { interfaces: [enp2s0] }, ${STATIC} }`), []],
    [devices(`{ deviceSelector: { hardwareAddr: "aa:bb:*" }, ${STATIC} }`), []],
    [devices("{ interface: eth0, dhcp: true }"), []],
  ])("are found for %s", async (text, macs) => {
    expect(listMacs(await install(ADDED, text))).toEqual(macs);
  });

  it("are not guessed for a bond if more are connected than it has", async () => {
    await expect(withThird(true)).rejects.toThrow("cannot tell which cards");
    expect(listMacs(await withThird(false))).toEqual([CARD, SECOND]);
  });

  it.each([
    devices(`{ deviceSelector: { hardwareAddr: "${OLD}" }, ${STATIC} }`),
    devices(`{ interface: eno1, ${STATIC} }`),
    devices("{ interface: bond0, bond: { interfaces: [eno1, eno2] }, dhcp: true }"),
    alias("a", OLD) + alias("b", OLD) + STACK,
  ])("are listed in the refusal of %s", async (text) => {
    await expect(install({ adopted: ADOPTED }, text)).rejects.toMatchObject({
      code: "infra/install-refused",
      message: expect.stringContaining(`enp1s0 (${SECOND})\n  enp2s0 (${CARD}, has 192.168.1.214)`),
    });
  });
});

describe("a machine with its address on a VLAN of a bridged bond", () => {
  const links = [
    { name: "br0.20", kind: "vlan", parentName: "br0", vlan: { vlanID: 20 } },
    { name: "br0", kind: "bridge" },
    {
      name: "bond0",
      kind: "bond",
      mtu: 9000,
      bondMaster: { mode: "802.3ad" },
      bridgeSlave: { masterName: "br0" },
    },
    { name: "enp1s0", kind: "", masterName: "bond0" },
    { name: "enp2s0", kind: "", masterName: "bond0", slaveIndex: 1 },
  ];
  const dhcp = { operator: "dhcp4", linkName: "br0.20" };

  it.each([
    [{}, { addresses: [{ address: CIDR, linkName: "br0.20" }], routes: [{ outLinkName: "br0.20" }] }],
    [{ adopted: ADOPTED }, { operators: [dhcp] }],
  ])("gets these links and no other in META, as %j", async (change, expected) => {
    const { run, node, machine } = await open(change);
    const tunnel = { name: "wg0", kind: "wireguard", wireguard: { privateKey: "hunter2" } };
    Object.assign(machine.resources, {
      AddressStatuses: { one: { address: CIDR, linkName: "br0.20" } },
      LinkStatuses: { "br0.20": { kind: "vlan" } },
      LinkSpecs: [tunnel, ...links].map((link) => ({ ...link, layer: "configuration" })),
      OperatorSpecs: { dhcp },
    });
    await machine.enter("running");
    const clients = new NodeClients(run, credentials("fortress"));
    await keepAddress(run, clients, node).finally(() => clients.close());
    expect(parse(String(getAt(machine.calls[0]?.[1], "value")))).toMatchObject({
      links: links.map((link) => ({ ...link, layer: "platform" })),
      ...expected,
    });
  });
});
