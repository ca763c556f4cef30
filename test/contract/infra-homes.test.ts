import { readdirSync, readFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { loadCastle } from "../../src/cluster/config/spec-file.ts";
import { preflight } from "../../src/clients/machines/proxmox/preflight.ts";
import { BUSES, MAPPING_USE, ROLE_PRIVILEGES } from "../../src/clients/machines/proxmox/privileges.ts";
import { withProxmox } from "../../src/clients/machines/proxmox/proxmox-client.ts";
import { schematicId } from "../../src/clients/talos/schematic.ts";
import type { HypervisorSettings } from "../../src/lab/hypervisor/settings.ts";
import type { Castle } from "../../src/spec/castle.ts";
import { parseSpec } from "../../src/spec/parse.ts";
import { fakeTerminal } from "../fixtures/cli-context.ts";
import { part } from "../fixtures/parts.ts";
import { readOptions, startProxmox } from "./infra-hypervisor.ts";

const EXAMPLES = join(import.meta.dirname, "../../examples");
const HOMES = readdirSync(EXAMPLES, { recursive: true, encoding: "utf8" }).filter(
  (file) => file.endsWith("/castle.yaml") && readFileSync(join(EXAMPLES, file), "utf8").includes("endpoint:"),
);

/** Hosts with just what the spec names. */
function describeHosts({ hypervisor, nodes, talos }: Castle): Partial<HypervisorSettings> {
  const datastores = new Set(
    nodes.flatMap((node) => [node, ...node.disks]).map(({ datastore }) => datastore ?? hypervisor.datastore),
  );
  const bridges = [
    ...new Set([hypervisor, ...nodes.flatMap(({ nics }) => nics)].map(({ bridge }) => bridge)),
  ];
  return {
    hosts: hypervisor.hosts,
    talosVersions: [talos.version],
    grants: { "/": [...ROLE_PRIVILEGES, MAPPING_USE, "VM.GuestAgent.Audit"] },
    storages: [
      { name: hypervisor.imageDatastore, type: "dir", content: ["import"] },
      ...[...datastores].map((name) => ({ name, type: "lvmthin", content: ["images"] }) as const),
    ],
    bridges,
    bridgeOptions: Object.fromEntries(bridges.map((bridge) => [bridge, { mtu: 9000 }])),
    mappings: BUSES.flatMap((type) =>
      nodes.flatMap((node) =>
        node[type].map(({ mapping }) => ({
          type,
          id: mapping,
          map: hypervisor.hosts.map((host) => `node=${host}`),
        })),
      ),
    ),
  };
}

/** Creates the machines. The hosts must suit them, and the next plan must be clean. */
async function create(castle: Castle) {
  const proxmox = await startProxmox(await part("terraform-provider-proxmox"), describeHosts(castle));
  onTestFinished(() => proxmox.lab.remove());
  const { datastore, imageDatastore, bridge } = castle.hypervisor;
  const connection = { ...proxmox.connection, datastore, imageDatastore, bridge };
  await proxmox.terraform(castle, connection).apply();
  // Only now, so that the free space of the machine that runs this test does not count.
  expect(await withProxmox(connection, (client) => preflight(castle, connection, { client }))).toEqual([]);
  expect(await proxmox.terraform(castle, connection).plan()).toMatchObject({
    clean: true,
    foreignDevices: [],
    notes: [],
  });
  return proxmox;
}

it.each(HOMES)("examples/%s is created, and plans clean", async (file) => {
  const { castle } = await loadCastle(fakeTerminal({ cwd: EXAMPLES }).context, file);
  const proxmox = await create(castle);
  for (const { vmid, host } of castle.nodes) expect(await proxmox.lab.status(vmid, host)).toBe("running");
});

it("each pool gets its own hardware and image, which a lost state does not change", async () => {
  const parsed = parseSpec(
    `castle: home
hypervisor: { proxmox: { endpoint: "https://pve.invalid:8006", nodes: [pve1, pve2] } }
network: { cidr: 192.0.2.0/24, gateway: 192.0.2.1 }
talos: { kernelArgs: [net.ifnames=0] }
nodes:
  controlPlanes: { count: 1, from: 192.0.2.11, host: pve1 }
  workers:
    count: 1
    from: 192.0.2.21
    host: pve1
    cpuType: host
    machine: q35
    disks: [{ size: 100GiB }]
    nics: [{ bridge: vmbr1, vlan: 40 }]
    pci: [{ mapping: igpu }]
    extensions: [siderolabs/qemu-guest-agent]
  pools:
    big: { addresses: [192.0.2.31], host: pve2, datastore: fast, cores: 12, memory: 64GiB }
`,
    "castle.yaml",
  );
  if ("problems" in parsed) throw new Error(JSON.stringify(parsed.problems));
  const { castle } = parsed;
  const proxmox = await create(castle);
  const [plane, worker, big] = await Promise.all(castle.nodes.map((node) => readOptions(proxmox, node)));
  expect([plane, worker, big]).toMatchObject([
    { cpu: "x86-64-v2-AES" },
    { cpu: "host", machine: "q35" },
    { cores: 12, memory: "65536" },
  ]);
  expect(plane?.["agent"]).toContain("enabled=0");
  expect(worker?.["agent"]).toContain("enabled=1");
  expect(worker?.["scsi1"]).toContain("size=100G");
  expect(worker?.["hostpci0"]).toContain("mapping=igpu");
  expect(worker?.["net1"]).toBe(`virtio=${castle.nodes[1]?.nics[0]?.mac},bridge=vmbr1,firewall=0,tag=40`);
  expect(big?.["scsi0"]).toMatch(/^fast:/);
  const images = await withProxmox(proxmox.connection, (client) => client.images("pve1", "local"));
  const ids = [[], ["siderolabs/qemu-guest-agent"]].map((names) =>
    schematicId(names, ["net.ifnames=0"]).slice(0, 12),
  );
  expect(new Set(images.map((volume) => volume.split("-")[2]))).toEqual(new Set(ids));

  await rm(proxmox.directory, { recursive: true });
  expect(await proxmox.terraform(castle).apply()).toMatchObject({
    creates: [],
    updates: [],
    replaces: [],
    destroys: [],
  });
});
