import { describe, expect, it } from "vitest";
import { testCastle } from "../../../../test/contract/infra-castle.ts";
import { findOfflineHosts, forgetLines, findOfflineResources } from "./offline-hosts.ts";
import type { Guest, Hosts } from "./proxmox-client.ts";

const castle = testCastle();
const hosts: Hosts = new Map([
  ["pve1", "online"],
  ["pve2", "online"],
  ["pve3", "offline"],
]);
const guests = castle.nodes.map(
  ({ name, vmid, host }): Guest => ({
    name,
    vmid,
    host,
    tags: ["castle", "castle-fortress"],
    kind: "machine",
    isBeingMade: false,
  }),
);
const row = (address: string, place: object) => ({ address, tainted: false, id: address, ...place });
const withoutPve3 = {
  ...castle,
  nodes: castle.nodes.map((node) => (node.host === "pve3" ? { ...node, host: "pve1" } : node)),
};

describe("findOfflineHosts", () => {
  it("shows how to continue without an offline host, whether or not castle.yaml still names it", () => {
    for (const spec of [castle, withoutPve3]) {
      const fault = findOfflineHosts(spec, [], { hosts, guests }, new Map());
      expect(fault?.message).toBe("Proxmox host pve3 is offline; it has fortress-cp-3 (VM 8103)");
      expect(fault?.hint?.split("\n").slice(1)).toEqual([
        "pvecm delnode pve3",
        "rm /etc/pve/nodes/pve3/qemu-server/8103.conf",
        "then remove pve3 from hypervisor.proxmox.nodes and every host and hosts key in castle.yaml, and run castle replace fortress-cp-3",
      ]);
    }
  });

  it("finds machines left on a host that is no longer in the Proxmox cluster", () => {
    const members = new Map([...hosts].filter(([host]) => host !== "pve3"));
    const fault = findOfflineHosts(withoutPve3, [], { hosts: members, guests }, new Map());
    expect(fault?.message).toContain("pve3 is no longer in the Proxmox cluster; it has fortress-cp-3");
    expect(fault?.hint).not.toContain("delnode");
    expect(fault?.hint).toContain("rm /etc/pve/nodes/pve3/qemu-server/8103.conf");
  });

  it("does not suggest removing machines that moved to another host or belong to another cluster", () => {
    const moved = guests.map((guest) => (guest.vmid === 8103 ? { ...guest, host: "pve1" } : guest));
    const fault = findOfflineHosts(castle, [], { hosts, guests: moved });
    expect(fault?.message).toBe("Proxmox host pve3 is offline; castle.yaml places fortress-cp-3 there");
    expect(fault?.hint).not.toContain("rm ");
    expect(findOfflineHosts(withoutPve3, [], { hosts, guests: moved })).toBeUndefined();
    const foreign = guests.map((guest) => ({ ...guest, tags: ["castle-keep"] }));
    expect(findOfflineHosts(withoutPve3, [], { hosts, guests: foreign })).toBeUndefined();
  });

  it("reports the host of a node that is being removed only while its machine exists", () => {
    const third = castle.nodes.filter(({ name }) => name === "fortress-cp-3");
    const rest = { ...castle, nodes: castle.nodes.filter(({ name }) => name !== "fortress-cp-3") };
    expect(findOfflineHosts(rest, third, { hosts, guests })?.message).toContain("VM 8103");
    const gone = guests.filter(({ vmid }) => vmid !== 8103);
    expect(findOfflineHosts(rest, third, { hosts, guests: gone })).toBeUndefined();
  });
});

it("the commands to remove one of two hosts start with pvecm expected 1", () => {
  const two: Hosts = new Map([
    ["pve1", "online"],
    ["pve2", "offline"],
  ]);
  expect(forgetLines(two, [{ host: "pve2", vmid: 100 }], new Map())).toEqual([
    "pvecm expected 1",
    "pvecm delnode pve2",
    "rm /etc/pve/nodes/pve2/qemu-server/100.conf",
  ]);
});

it("finds the resources in Terraform's state that are on offline hosts", () => {
  const state = [
    row("a", { image: "pve3/local:import/talos.qcow2" }),
    row("b", { image: "pve1/local:import/talos.qcow2" }),
    row("c", { machine: { vmid: 1, host: "pve3", name: "c" } }),
    row("d", {}),
  ];
  expect(findOfflineResources(state, hosts).map(({ address }) => address)).toEqual(["a", "c"]);
});
