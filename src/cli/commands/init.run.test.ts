import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeEach, expect, test } from "vitest";
import { parse } from "yaml";
import { castle } from "../../../test/fixtures/cli-context.ts";
import {
  createStorage,
  LOCAL,
  LOCAL_LVM,
  serveProxmox,
  type StubHost,
  type StubProxmox,
} from "../../../test/fixtures/stub-proxmox.ts";
import { ROLE_PRIVILEGES } from "../../clients/machines/proxmox/privileges.ts";
import { vmId } from "../../spec/identity.ts";
import { parseSpec } from "../../spec/parse.ts";
import { parseEndpoint } from "./init-flags.ts";

const cwd = await mkdtemp(join(tmpdir(), "castle-init-"));
const file = join(cwd, "castle.yaml");
const CA = ["--ca", "tls.pem"];
const ONE = { hosts: { pve: {} } };
const GUESTS = "cluster/resources?type=vm";
const NAS = createStorage("nas", "nfs", "images,import", 110);

beforeEach(() => rm(file, { force: true }));
afterAll(() => rm(cwd, { recursive: true }));

async function init(proxmox: StubProxmox, flags: readonly string[] = CA) {
  const { endpoint, methods } = await serveProxmox(cwd, proxmox);
  const env = { PROXMOX_VE_API_TOKEN: "castle@pve!castle=s3cret" };
  const result = await castle({ cwd, env }, "init", "--proxmox", "--endpoint", endpoint, ...flags);
  const text = await readFile(file, "utf8").catch(() => "");
  expect(text + result.stdout + result.stderr).not.toMatch(/s3cret|PRIVATE KEY/);
  expect([...methods].filter((method) => method !== "GET")).toEqual([]);
  return { ...result, text, methods };
}

async function fit(proxmox: StubProxmox, flags?: readonly string[]) {
  const { text, stderr } = await init(proxmox, flags);
  const parsed = parseSpec(text, file);
  if ("problems" in parsed) throw new Error(stderr);
  const sizes = parsed.castle.nodes.map(
    ({ host, cores, memory, disk }) => `${host} ${cores}/${memory / 1024}/${disk}`,
  );
  return { ...parsed.castle, sizes, stderr, text };
}

const repeat = (host: StubHost) => ({ hosts: { a: host, b: host, c: host } });
const without = (privilege: string) => ({
  ...ONE,
  privileges: ROLE_PRIVILEGES.filter((one) => one !== privilege),
});
const onBridge = (options: Record<string, string>) => ({
  interfaces: [{ iface: "vmbr0", type: "bridge", ...options }],
});

test("a lab's spec pins no version", async () => {
  await castle({ cwd }, "init");
  expect(Object.keys(parse(await readFile(file, "utf8")))).toEqual([
    "castle",
    "hypervisor",
    "network",
    "nodes",
    "storage",
    "backup",
  ]);
});

test("each of three unequal hosts gets a control plane, and the larger ones get the workers", async () => {
  const proxmox = await fit({
    hosts: { Big: {}, mid: { freeGib: 10, cores: 3 }, nuc: { freeGib: 6, cores: 2 } },
  });
  expect(proxmox.sizes).toEqual(["nuc 2/4/20", "mid 2/4/20", "Big 2/4/20", "Big 3/4/50", "mid 3/4/50"]);
  expect(proxmox.network).toMatchObject({
    cidr: "192.0.2.0/24",
    gateway: "192.0.2.254",
    vip: "192.0.2.210",
    dns: ["192.0.2.53"],
  });
  expect(proxmox.hypervisor).toMatchObject({
    datastore: "local-lvm",
    ca: expect.stringContaining("BEGIN CERTIFICATE"),
  });
  expect(proxmox.stderr).toBe("");
});

test.each([
  [60, [4, 4, 4, 8, 8]],
  [12, [2, 2, 2, 2, 2]],
  [7, [2, 4]],
])("a single host with %i GiB free gets nodes with %j GiB", async (freeGib, memory) => {
  const { nodes, stderr } = await fit({ hosts: { pve: { freeGib } } });
  expect(nodes.map((node) => node.memory / 1024)).toEqual(memory);
  expect(stderr).toMatch(/no quorum|one control plane/);
});

test.each<[string, StubHost]>([
  ["it is offline", { status: "offline" }],
  ["595 No route to host", { status: "silent" }],
  ["2 GiB of memory free", { freeGib: 2 }],
  ["no active storage local-lvm", { storages: [LOCAL, { ...LOCAL_LVM, active: 0 }] }],
  ["no bridge vmbr0", onBridge({ iface: "vmbr1" })],
  ["no bridge vmbr0 in 192.0.2.0/24", onBridge({ cidr: "198.51.100.2/24", gateway: "198.51.100.1" })],
])("a host is skipped with the reason: %s", async (reason, a) => {
  const { hypervisor, stderr } = await fit({ hosts: { a, b: {}, c: {} } });
  expect(hypervisor.hosts).toEqual(["b", "c"]);
  expect(stderr).toMatch(new RegExp(`a was skipped: .*${reason}`));
});

test("a storage that all hosts have is preferred, and a shared one holds all disks together", async () => {
  const { hosts } = repeat({ storages: [NAS, LOCAL] });
  const { hypervisor, nodes } = await fit({ hosts: { ...hosts, a: { storages: [LOCAL_LVM, NAS, LOCAL] } } });
  expect(hypervisor).toMatchObject({ datastore: "nas", imageDatastore: "local", hosts: ["a", "b", "c"] });
  expect(nodes.map(({ disk }) => disk)).toEqual([10, 10, 10, 20, 20]);
  expect(nodes.flatMap(({ storage }) => storage?.size ?? [])).toEqual([20, 20]);
});

test("addresses of hosts and guests, and VM IDs in use, are avoided", async () => {
  const vmid = vmId("fortress", { role: "controlplane", index: 0 });
  const { network, nodes, text } = await fit({
    hosts: { a: onBridge({ cidr: "192.0.2.212/24", gateway: "192.0.2.1" }), b: { status: "offline" } },
    answers: {
      "cluster/status": [{ type: "cluster" }, { name: "b", ip: "192.0.2.201" }],
      [GUESTS]: [
        { vmid, node: "a", type: "qemu" },
        { vmid: vmid + 1100, node: "a", type: "lxc" },
      ],
      [`nodes/a/qemu/${vmid}/config`]: { ipconfig0: "gw=192.0.2.1,ip=192.0.2.195/24" },
      [`nodes/a/lxc/${vmid + 1100}/config`]: { net0: "name=eth0,ip=192.0.2.180/24" },
    },
  });
  expect(network.vip).toBe("192.0.2.170");
  expect(nodes[0]).toMatchObject({ address: "192.0.2.171", vmid: vmid + 2000 });
  expect(text).toContain("pool: 192.0.2.160-192.0.2.169");
});

test("the network may be small, and on a VLAN of the bridge", async () => {
  const vlan = { iface: "vmbr0.20", type: "vlan", cidr: "192.0.2.25/28", gateway: "192.0.2.17" };
  const { network } = await fit({ hosts: { pve: { interfaces: [...onBridge({}).interfaces, vlan] } } });
  expect(network).toMatchObject({ cidr: "192.0.2.16/28", vlan: 20, vip: "192.0.2.19" });
});

test("--gateway names the network of a bridge without an address; --insecure goes into the spec", async () => {
  expect(await fit(repeat(onBridge({})), ["--insecure", "--gateway", "198.51.100.1/24"])).toMatchObject({
    network: { vip: "198.51.100.210" },
    hypervisor: { insecure: true },
  });
});

test("a token without Sys.Audit gets the default sizes and a warning", async () => {
  const { sizes, stderr } = await fit(without("Sys.Audit"));
  expect(sizes.at(-1)).toBe("pve 4/8/50");
  expect(stderr).toContain("lacks Sys.Audit");
});

test.each<[string, StubProxmox, string[]?]>([
  ["pvesm set local --content iso,import", repeat({ storages: [{ ...LOCAL, content: "iso" }, NAS] })],
  ["has no privileges yet", { ...ONE, privileges: [] }],
  ["lacks SDN.Use", without("SDN.Use")],
  ["lacks Datastore.Audit", without("Datastore.Audit")],
  ["lacks VM.Allocate", without("VM.Allocate")],
  ["pve: 4 GiB of memory free", { hosts: { pve: { freeGib: 4 } } }],
  ["no host is available", repeat({ status: "silent" })],
  ["--bridge vmbr0 --gateway 192.0.2.1/24", repeat(onBridge({ cidr: "192.0.2.1/24" }))],
  ["no 6 consecutive", repeat(onBridge({ cidr: "192.0.2.2/29", gateway: "192.0.2.1" }))],
  ["the network of the services", repeat(onBridge({ cidr: "10.100.0.2/24", gateway: "10.100.0.1" }))],
  [
    "another --name",
    { ...ONE, answers: { [GUESTS]: [{ vmid: 100, node: "pve", tags: "castle-fortress" }] } },
  ],
  ["expected 8.4 or newer", { ...ONE, answers: { version: { version: "8.1.4" } } }],
  ["check --endpoint", { ...ONE, answers: { "access/permissions": "<html>" } }],
  ["no bridge vmbr7, found vmbr0", ONE, [...CA, "--bridge", "vmbr7"]],
  ["prefix length", ONE, [...CA, "--gateway", "192.0.2.0/24"]],
  ["cannot use the --ca file", ONE, ["--ca", "missing.pem"]],
  ["cannot be used together", ONE, [...CA, "--insecure"]],
])("nothing is written, and the error says: %s", async (message, proxmox, flags) => {
  const { exit, text, stderr } = await init(proxmox, flags);
  expect(stderr).toContain(message);
  expect(exit).toBeGreaterThan(0);
  expect(text).toBe("");
});

test("the token is not sent to an endpoint with an unknown certificate", async () => {
  const { stderr, methods } = await init(ONE, []);
  expect(stderr).toContain("--ca pve-root-ca.pem");
  expect(methods.size).toBe(0);
});

test("an existing spec is not overwritten", async () => {
  await writeFile(file, "mine");
  expect(await init(ONE)).toMatchObject({ text: "mine", exit: 1 });
});

test.each([
  " PVE.lan ",
  "pve.lan:8006",
  "http://pve.lan",
  "https://pve.lan:8006/#v1:0:=node%2Fpve:4",
  "https://pve.lan:8006/api2/json",
])("%j is accepted as an endpoint", (typed) => {
  expect(parseEndpoint(typed)).toBe("https://pve.lan:8006");
});

test.each(["", "pve lan", "ssh://pve.lan", "pve.lan:99999", "https://root:12/3@pve.lan"])(
  "%j is rejected as an endpoint",
  (typed) => {
    expect(() => parseEndpoint(typed)).toThrow(
      /^--endpoint is not a host name or IPv4 address with an optional port$/,
    );
  },
);
