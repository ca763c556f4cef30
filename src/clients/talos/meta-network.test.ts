import { expect, it } from "vitest";
import { fortressOnProxmox as castle } from "../../../test/fixtures/talos/castle.ts";
import type { Adoption, MachinePatch } from "../../spec/castle.ts";
import { known } from "../../spec/known.ts";
import { buildMetaNetwork } from "./meta-network.ts";
import { schematicId } from "./schematic.ts";

const node = { ...known(castle.nodes[0]), mac: "BC:24:11:00:00:0A" };
const CARD = "enxbc241100000a";
const address = `${node.address}/${castle.network.prefix}`;

function build(entry: Partial<Adoption>, ...documents: readonly MachinePatch[]): unknown {
  const patches = documents.map((content) => ({ content, origin: { path: [] } }));
  return JSON.parse(
    buildMetaNetwork(castle, {
      ...node,
      adopted: { contract: "v1.12", platform: "metal", patches, ...entry },
    }),
  );
}

it("gives a schematic the ID that the factory does", () => {
  expect(schematicId([], [], undefined, { meta: "foo" })).toMatch(/^d308a2a5ee2277be/);
});

it.each([{}, { like: "oak", link: "enxbc2411ffffff" }])("names the card by its own MAC with %j", (entry) => {
  expect(build(entry)).toMatchObject({ addresses: [{ address, linkName: CARD }], links: [{ name: CARD }] });
});

it("leaves DHCP running", () => {
  expect(build({ link: "ens18", dhcp: true })).toMatchObject({
    addresses: [{ linkName: "ens18" }],
    links: [],
  });
});

it("describes a VLAN on a bond in either form of the configuration", () => {
  const routes = [{ gateway: castle.network.gateway, metric: 100 }];
  const members = ["ens18", "ens19"];
  const device = {
    interface: "bond0",
    bond: { mode: "active-backup", interfaces: members },
    vlans: [{ vlanId: 20, addresses: [address], routes }],
  };
  const meta = build({}, { machine: { network: { interfaces: [device] } } });
  expect(meta).toMatchObject({
    routes: [{ outLinkName: "bond0.20", priority: 100 }],
    links: [
      { name: "bond0.20", parentName: "bond0", vlan: { vlanID: 20 } },
      { name: "bond0", bondMaster: { mode: "active-backup" } },
      ...members.map((name) => ({ name, masterName: "bond0" })),
    ],
  });
  expect(
    build(
      {},
      { kind: "BondConfig", name: "bond0", bondMode: "active-backup", links: members },
      { kind: "VLANConfig", name: "bond0.20", parent: "bond0", vlanID: 20, addresses: [{ address }], routes },
    ),
  ).toEqual(meta);
});

it("gives a member its main names and no alias, which a node without a configuration lacks", () => {
  const documents = [
    { kind: "LinkAliasConfig", name: "net%d" },
    { kind: "BridgeConfig", name: "lan", links: ["net0"] },
  ];
  expect(build({ link: "lan" }, ...documents)).toMatchObject({
    links: [
      { name: "lan", kind: "bridge" },
      ...[CARD, "ens18", "enp6s18"].map((name) => ({ name, bridgeSlave: { masterName: "lan" } })),
    ],
  });
});
