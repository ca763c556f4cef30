import { describe, expect, it } from "vitest";
import { parseCastle } from "../../test/fixtures/proxmox-spec.ts";
import { NO_VM_ID } from "./metal.ts";
import { parseSpec } from "./parse.ts";
import { warnings } from "./warnings.ts";

const NETWORK = "network: { cidr: 10.0.0.0/24, gateway: 10.0.0.1 }";
const PROXMOX = '{ proxmox: { endpoint: "https://pve.lan:8006", node: pve1 } }';

const writeSpec = (hypervisor: string, planes: string, rest = "") =>
  `castle: home\nhypervisor: ${hypervisor}\n${NETWORK}\nnodes:\n  controlPlanes: { names: [one], from: 10.0.0.11, ${planes} }\n${rest}`;
const writeWorkers = (keys: string, rest = "") =>
  writeSpec(PROXMOX, "", `  workers: { names: [vm, anvil], from: 10.0.0.21, ${keys} }\n${rest}`);

describe("a physical machine in castle.yaml", () => {
  it("has no VM ID, no derived MAC address, and is its own zone", () => {
    const [node] = parseCastle(writeSpec("none", "metal: { disk: /dev/sda }")).nodes;
    expect(node).toMatchObject({
      metal: { disk: "/dev/sda" },
      vmid: NO_VM_ID,
      mac: "",
      labels: { "topology.kubernetes.io/zone": "one" },
    });
  });

  it.each([
    ["/dev/sda", "", undefined],
    ["/dev/sda", "disk: /dev/sdb", "/dev/sdb"],
    ["{ size: 512GB }", "", { size: "512GB" }],
  ])("that is added to an adopted pool with %s, and has { %s }, selects %j", (disk, own, expected) => {
    const rest = `  overrides: { anvil: { metal: { ${own} } } }
adopted: { nodes: { vm: { contract: v1.12, platform: metal }, anvil: { like: vm } } }`;
    const [, adopted, added] = parseCastle(writeWorkers(`metal: { disk: ${disk} }`, rest)).nodes;
    expect(adopted?.metal?.disk).toBeDefined();
    expect(added?.metal?.disk).toEqual(expected);
  });

  it("can be in a pool of virtual machines, without their devices, data disk and guest agent", () => {
    const rest = `  overrides: { anvil: { metal: {}, mac: "aa:bb:cc:00:00:01", secureBoot: true } }
storage: { size: 10GiB }
talos: { extensions: [siderolabs/qemu-guest-agent, siderolabs/iscsi-tools] }`;
    const [, vm, anvil] = parseCastle(writeWorkers("disks: [{ size: 5GiB }]", rest)).nodes;
    expect(vm).toMatchObject({ disks: [{ size: 5 }], storage: { size: 10 }, extensions: { length: 2 } });
    expect(anvil).toMatchObject({
      mac: "AA:BB:CC:00:00:01",
      secureBoot: true,
      disks: [],
      extensions: ["siderolabs/iscsi-tools"],
    });
    expect(anvil).not.toHaveProperty("storage");
  });

  it("adds its override to the settings of its pool", () => {
    const text = writeWorkers(
      "metal: { architecture: arm64 }",
      "  overrides: { anvil: { metal: { disk: { size: 1TB } } } }",
    );
    expect(parseCastle(text).nodes[2]?.metal).toEqual({ architecture: "arm64", disk: { size: "1TB" } });
  });

  it("gets a warning if castle's own images cannot run on it", () => {
    const text = writeWorkers("metal: { architecture: arm64 }", "registry: registry.lan/home");
    expect(warnings(parseCastle(text)).map(({ id }) => id)).toContain("mixed-architectures");
  });

  it.each([
    [writeSpec("none", ""), "nodes.controlPlanes.metal is missing"],
    [writeSpec("none", "metal: {}").replace(NETWORK, ""), "network is missing"],
    [writeWorkers("metal: {}, cores: 4"), "nodes.workers.cores describes a virtual machine"],
    [writeWorkers("metal: {}", "  overrides: { anvil: { vmid: 300 } }"), "vmid describes a virtual machine"],
    [writeWorkers("metal: { disk: sda }"), "expected a path such as /dev/nvme0n1"],
    [writeWorkers("metal: { disk: {} }"), "metal.disk is empty"],
    [writeWorkers("metal: { disk: { size: 500 } }"), "expected a size such as 512GB"],
    [writeWorkers("metal: { disk: { serail: a } }"), "serail is not a key"],
  ])("has one error for mistake %#", (text, message) => {
    expect(parseSpec(text, "castle.yaml")).toMatchObject({
      problems: [{ message: expect.stringContaining(message) }],
    });
  });
});
