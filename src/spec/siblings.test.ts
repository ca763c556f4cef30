import { expect, test } from "vitest";
import { PROXMOX_ENVIRONMENT } from "../clients/talos/node-environment.ts";
import { buildPatches } from "../clients/talos/patches.ts";
import { withReplaced } from "./adoption.ts";
import type { Castle } from "./castle.ts";
import { recordInheritance } from "./edit/inheritance.ts";
import { layoutOf } from "./edit/layout.ts";
import { editLayout, parseOrThrow } from "./edit/spec-edit.ts";

/** As de5d05f8 adopts a single node: its zone and its tunnel are in the patches of all nodes. */
const RELEASED = `castle: home
hypervisor: { proxmox: { endpoint: "https://pve.invalid:8006", nodes: [north, south, west] } }
network: { cidr: 192.0.2.0/24, gateway: 192.0.2.1, vip: off }
nodes:
  controlPlanes: { names: [oak], addresses: [192.0.2.11], hosts: [north, south, west] }
  workers: { count: 0 }
talos:
  version: v1.13.9
  patches:
    - machine: { nodeLabels: { topology.kubernetes.io/zone: north, tier: home } }
    - { apiVersion: v1alpha1, kind: WireguardConfig, name: wg0, privateKey: made-up }
adopted:
  nodes:
    oak: { contract: v1.12, platform: metal }
`;

function scale(
  text: string,
  pool: string,
  addresses: readonly string[],
  resolve = (castle: Castle) => castle,
) {
  const { castle } = parseOrThrow(text, "castle.yaml");
  const layout = layoutOf(castle);
  const nodes = new Map(
    [...new Map([...layout.nodes, [pool, addresses]])].filter(([, list]) => list.length > 0),
  );
  return recordInheritance(
    editLayout(text, "castle.yaml", { ...layout, nodes }),
    resolve(castle),
    "castle.yaml",
  );
}

test("an added node takes no identity from shared patches", () => {
  const { castle } = scale(RELEASED, "controlPlanes", ["192.0.2.11", "192.0.2.12", "192.0.2.13"]);
  const texts = castle.nodes.map((node) => JSON.stringify(buildPatches(castle, node, PROXMOX_ENVIRONMENT)));
  expect(texts.map((text) => text.match(/north|south|west|made-up|tier/g))).toEqual([
    ["north", "tier", "made-up"],
    ["south", "tier"],
    ["west", "tier"],
  ]);
});

test("the entry of an added node is removed with it", () => {
  const { text } = scale(RELEASED, "workers", ["192.0.2.21"]);
  expect(text).toContain("home-worker-1: { like: oak }");
  expect(scale(text, "workers", []).text).not.toContain("like");
});

const replaceOak = (castle: Castle) => withReplaced(castle, [{ name: "oak", inherits: false }]);

test("a node whose machine has castle's defaults is no model", () => {
  expect(scale(RELEASED, "workers", ["192.0.2.21"], replaceOak).text).not.toContain("like");
});

test.each([
  ["like: elm", "like is elm, expected an adopted node"],
  ["like: home-worker-1", "expected an adopted node"],
  ["platform: metal", "lacks contract"],
])("an entry with %s is refused", (entry, message) => {
  const { text } = scale(RELEASED, "workers", ["192.0.2.21"]);
  expect(() => parseOrThrow(text.replace("like: oak", entry), "castle.yaml")).toThrow(message);
});
