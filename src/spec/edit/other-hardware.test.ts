import { expect, it } from "vitest";
import { parseCastle } from "../../../test/fixtures/proxmox-spec.ts";
import { GIB } from "../../support/units.ts";
import { editHardware, listNodeChoices } from "./other-hardware.ts";

const text = `castle: home
hypervisor: { proxmox: { endpoint: "https://old.test:8006", nodes: [pve1, pve2] } }
network: { cidr: 192.0.2.0/24, gateway: 192.0.2.1, vip: 192.0.2.10, vlan: 20, dns: [192.0.2.53] }
nodes:
  controlPlanes: { count: 3, from: 192.0.2.11, hosts: [pve1, pve2] }
  workers:
    count: 2
    from: 192.0.2.21
    cores: 8
    disk: 100GiB
    # For Longhorn.
    extensions: [siderolabs/iscsi-tools]
    disks: [{ size: 50GiB, datastore: tank }]
  pools:
    nuc: { addresses: [192.0.2.31], metal: { disk: /dev/sda } }
  overrides:
    home-worker-1: { pci: [{ mapping: gpu }], host: pve2 }
    home-worker-2: { labels: { disk: fast } }
storage: { size: 30GiB, datastore: tank }
loadBalancer: { pool: 192.0.2.230-192.0.2.239 }
ingress: { address: 192.0.2.231 }
gitops: { repository: https://git.test/home.git }
`;
const castle = parseCastle(text);
const NO_DATA = { own: 0, other: 0 };
const hosts = {
  hypervisor: { proxmox: { endpoint: "https://new.test:8006", nodes: ["attic"], datastore: "nvme" } },
  network: { cidr: "198.51.100.0/24", gateway: "198.51.100.1", vip: "198.51.100.210" },
  pool: "198.51.100.230-198.51.100.239",
  maxCores: 4,
};

it("keeps every node and setting that does not depend on the hosts, in another network", () => {
  const addresses = castle.nodes.map((_, index) => `198.51.100.${211 + index}`);
  const edited = editHardware({ text, castle }, { ...hosts, nodes: castle.nodes, kept: [], addresses });
  const { nodes, network, ingress, loadBalancer } = parseCastle(edited);
  expect(edited).toContain("# For Longhorn.");
  expect(edited).not.toMatch(/192\.0\.2|tank|pve|gpu|metal/);
  expect(nodes.map(({ name, address }) => [name, address])).toEqual(
    castle.nodes.map(({ name }, index) => [name, addresses[index]]),
  );
  expect(nodes[4]).toMatchObject({
    cores: 4,
    labels: { disk: "fast" },
    disks: [{ size: 50 }],
    storage: { size: 30 },
  });
  expect([network.vlan, ingress?.address, loadBalancer?.pool]).toEqual([undefined, undefined, hosts.pool]);
});

it("leaves one worker with the size of all, and keeps the addresses and a physical machine in the same network", () => {
  const kept = castle.nodes.filter(({ metal }) => metal !== undefined);
  const [, fewer = castle] = listNodeChoices(castle, kept, NO_DATA);
  const { nodes, network } = parseCastle(
    editHardware({ text, castle }, { ...fewer, ...hosts, kept, addresses: undefined }),
  );
  expect(nodes).toMatchObject([
    { name: "home-cp-1", address: "192.0.2.11" },
    {
      name: "home-worker-1",
      address: "192.0.2.21",
      disk: 200,
      storage: { size: 60 },
      extensions: ["siderolabs/iscsi-tools"],
    },
    { name: "home-nuc-1", address: "192.0.2.31", metal: { disk: "/dev/sda" } },
  ]);
  expect(network.vip).toBe("192.0.2.10");
});

it("offers no worker that is too small for the backup's volumes", () => {
  const heirs = listNodeChoices(castle, [], { own: 100 * GIB, other: 400 * GIB }).flatMap(
    ({ heir }) => heir ?? [],
  );
  expect(heirs.at(-1)).toMatchObject({ disk: 570, storage: 150 });
  expect(Math.min(...heirs.map(({ disk }) => disk))).toBe(570);
});

it("keeps the values that castle.yaml shares through anchors", () => {
  const shared = text
    .replace("worker-1: {", "worker-1: &gpu { labels: { disk: fast },")
    .replace("worker-2: { labels: { disk: fast } }", "worker-2: *gpu")
    .replace("nuc: {", "nuc: { labels: { tank: *store },")
    .replace("datastore: tank }]", "datastore: &store tank }]");
  const spec = { text: shared, castle: parseCastle(shared) };
  const addresses = spec.castle.nodes.map((_, index) => `198.51.100.${211 + index}`);
  const { nodes } = parseCastle(
    editHardware(spec, { ...hosts, nodes: spec.castle.nodes, kept: [], addresses }),
  );
  expect(nodes.slice(3)).toMatchObject([
    { cores: 4, pci: [], labels: { disk: "fast" } },
    { cores: 4, pci: [], labels: { disk: "fast" } },
    { labels: { tank: "tank" } },
  ]);
});
