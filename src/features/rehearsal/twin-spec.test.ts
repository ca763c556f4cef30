import { expect, it } from "vitest";
import { parseCastle } from "../../../test/fixtures/proxmox-spec.ts";
import { listContainers } from "../../spec/driver.ts";
import { createTwinSpec } from "./twin-spec.ts";

it("rehearses physical machines as containers with their own VM IDs and MAC addresses", () => {
  const castle = parseCastle(`castle: home
hypervisor: none
network: { cidr: 10.0.0.0/24, gateway: 10.0.0.1 }
nodes:
  controlPlanes: { count: 1, from: 10.0.0.11, metal: { disk: /dev/sda } }
  workers: { count: 2, from: 10.0.0.21, metal: { architecture: arm64 } }
`);
  const twin = createTwinSpec(castle, { talos: castle.talos.version, kubernetes: castle.kubernetes.version });
  expect(listContainers(twin).map(({ vmid }) => vmid)).toEqual([100, 101, 102]);
  expect(new Set(twin.nodes.map(({ mac }) => mac)).size).toBe(3);
  expect(twin.hypervisor.hosts).toEqual(expect.arrayContaining(twin.nodes.map(({ host }) => host)));
});
