import { expect, it } from "vitest";
import { fortress, fortressNode } from "../../../test/fixtures/talos/castle.ts";
import { findConflicts, findNewerKinds } from "./conflicts.ts";

const node = fortressNode("worker", 1);

it("a document kind that is too new is reported with the Talos version that it needs", () => {
  const patches = ["KubeletConfig", "ResolverConfig"].map((kind) => ({
    content: { kind },
    origin: { path: [] },
  }));
  const talos = { ...fortress.talos, version: "v1.13.9", patches };
  expect(findNewerKinds({ ...fortress, talos }, node)).toMatchObject([
    { reason: "KubeletConfig needs Talos 1.14 or newer, and talos.version is v1.13.9" },
  ]);
});

it.each([
  "{ kind: BondConfig, name: lan, links: [eth0], addresses: [{ address: ADDRESS/24 }] }",
  "machine: { network: { interfaces: [{ interface: br0, bridge: {}, addresses: [ADDRESS/24] }] } }",
  "machine: { network: { interfaces: [{ vlans: [{ vlanId: 7, addresses: [ADDRESS/24] }] }] } }",
])("refuses only the node's own address in %s", (link) => {
  const find = (address: string) =>
    findConflicts(fortress, node, `machine: { type: worker }\n---\n${link.replace("ADDRESS", address)}`);
  expect(find(node.address)).toMatchObject([{ hint: expect.stringContaining("network.vlan") }]);
  expect(find("10.0.40.1")).toEqual([]);
});
