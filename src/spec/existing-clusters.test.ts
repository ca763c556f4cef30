import { describe, expect, it } from "vitest";
import { apiEndpoint } from "./control-planes.ts";
import { parseSpec } from "./parse.ts";
import { warnings } from "./warnings.ts";

const ONE = "controlPlanes: { names: [oak], from: 192.0.2.11, workloads: true }";
const THREE = "controlPlanes: { count: 3, from: 192.0.2.11, workloads: true }";

const adopted = (name: string) => `adopted: { nodes: { ${name}: { contract: v1.12, platform: metal } } }`;

const parse = (nodes: string, network = "", more = "") =>
  parseSpec(
    `castle: home
hypervisor: { proxmox: { endpoint: "https://pve.invalid:8006", nodes: [pve1, pve2, pve3] } }
network: { cidr: 192.0.2.0/24, gateway: 192.0.2.1, ${network} }
nodes: { ${nodes} }
${more}`,
    "castle.yaml",
  );

function load(...args: Parameters<typeof parse>) {
  const parsed = parse(...args);
  if ("problems" in parsed) throw new Error(parsed.problems[0].message);
  return { ...parsed.castle, warnings: warnings(parsed.castle).map(({ id }) => id) };
}

function listProblems(...args: Parameters<typeof parse>): string {
  const parsed = parse(...args);
  return "problems" in parsed
    ? parsed.problems.map(({ message, hint }) => `${message} | ${hint}`).join("\n")
    : "";
}

describe("the API address", () => {
  it("is the first control plane's without a VIP, with a warning and no vip-warden", () => {
    const castle = load(THREE, "vip: off", "registry: registry.lan/home");
    expect([apiEndpoint(castle), castle.network.vipWarden]).toEqual(["https://192.0.2.11:6443", undefined]);
    expect(castle.warnings).toEqual(["api-without-vip"]);
  });

  it.each([
    ["k8s.lan", "https://k8s.lan:6443"],
    ['"192.0.2.5:8443"', "https://192.0.2.5:8443"],
    ["https://k8s.lan", "https://k8s.lan"],
  ])("follows endpoint: %s, which needs no VIP", (written, url) => {
    const castle = load(THREE, `endpoint: ${written}`);
    expect([apiEndpoint(castle), castle.warnings]).toEqual([url, []]);
  });

  it("gives no warning if a patch sets another", () => {
    const patch = 'talos: { patches: [{ cluster: { controlPlane: { endpoint: "https://k8s.lan:6443" } } }] }';
    expect(load(THREE, "vip: off", patch).warnings).toEqual([]);
  });
});

describe("a node", () => {
  it("may have an address in the DHCP range only with a MAC address", () => {
    const dhcp = "dhcp: 192.0.2.10-192.0.2.99";
    expect(listProblems(ONE, dhcp)).toContain("set its mac");
    expect(listProblems(`${ONE}, overrides: { oak: { mac: "02:00:00:00:01:20" } }`, dhcp)).toBe("");
  });

  it("is named after the first label of its host name", () => {
    const nodes = "controlPlanes: { names: [oak.lab.example], from: 192.0.2.11 }";
    expect(load(`${nodes}, overrides: { oak: { vmid: 310 } }`).nodes).toMatchObject([
      { name: "oak", hostname: "oak.lab.example", vmid: 310 },
    ]);
    expect(listProblems(`${nodes}, workers: { names: [oak.other.example], from: 192.0.2.21 }`)).toContain(
      "its own name",
    );
    expect(listProblems(`${nodes}, overrides: { oak.lab.example: {} }`)).toBe("");
  });

  it("cannot share its VM ID", () => {
    const nodes = `${ONE}, workers: { names: [elm], from: 192.0.2.21 }, overrides: { oak: { vmid: 310 }, elm: { vmid: 310 } }`;
    expect(listProblems(nodes)).toContain("set nodes.overrides.elm.vmid to a free value");
  });

  it("gets Proxmox options as Proxmox writes them", () => {
    const options = "{ scsi0: { iothread: true }, balloon: 2048, tags: [K8s, home] }";
    expect(load(`${ONE}, overrides: { oak: { proxmox: ${options} } }`).nodes[0]?.proxmox).toEqual({
      scsi0: { iothread: "1" },
      balloon: "2048",
      tags: "k8s;home",
    });
  });

  it.each([
    ["memory: 4096", "use memory"],
    ['scsi1: "local-lvm:10"', "use disk or disks"],
    ["scsi0: { size: 5G }", "use disk or disks"],
    ["delete: scsi1", "cannot be set"],
    ["tags: [castle.adopted]", "castle's own"],
    ["startup: [a]", "is a list"],
  ])("cannot have the Proxmox option %s", (option, expected) => {
    expect(listProblems(`${ONE}, overrides: { oak: { proxmox: { ${option} } } }`)).toContain(expected);
  });

  it("has no topology labels while it is adopted", () => {
    expect(load(ONE, "", adopted("oak")).nodes[0]?.labels).toEqual({});
    expect(listProblems(ONE, "", adopted("oka"))).toContain("oka in adopted.nodes is not a node");
  });
});

it("two control planes are accepted with a warning", () => {
  const castle = load("controlPlanes: { count: 2, from: 192.0.2.11, workloads: true }", "vip: 192.0.2.10");
  expect(castle.warnings).toContain("even-control-planes");
});
