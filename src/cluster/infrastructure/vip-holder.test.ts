import { expect, test } from "vitest";
import { fortress, fortressNode } from "../../../test/fixtures/talos/castle.ts";
import { fakeCastles } from "../../../test/fixtures/talos/fake-castle.ts";
import { HealthyNodes } from "../../../test/fixtures/talos/healthy-nodes.ts";
import { handOverVip } from "./vip-holder.ts";

const createCastle = fakeCastles();
const CONFIG = "machine: { network: { interfaces: [{ dhcp: false, vip: { ip: 192.168.1.210 } }] } }\n";

test("the VIP moves to another control plane before its holder is removed", async () => {
  const nodes = new HealthyNodes(fortress, "fortress-cp-2", CONFIG);
  nodes.onConfigured = (_name, config) => {
    if (!config.includes("vip")) nodes.holder = "fortress-cp-3";
  };
  const { run, clients } = await createCastle((node) => nodes.answersOf(node));
  const leaving = fortressNode("controlplane", 2);
  expect(await handOverVip(run, clients, leaving)).toEqual({
    detail: "held by fortress-cp-3",
    incomplete: false,
  });
  expect(nodes.configured).toEqual(["fortress-cp-2"]);
});

test("a control plane that does not have the VIP is left as it is", async () => {
  const nodes = new HealthyNodes(fortress, "fortress-cp-1", CONFIG);
  const { run, clients } = await createCastle((node) => nodes.answersOf(node));
  await handOverVip(run, clients, fortressNode("controlplane", 2));
  expect(nodes.configured).toEqual([]);
});
