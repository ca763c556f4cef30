import { mkdir, mkdtemp, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { findNodeRestarts } from "../../src/features/diff/node-restarts.ts";
import { fakeTerminal } from "../fixtures/cli-context.ts";
import { part } from "../fixtures/parts.ts";

const NOTHING = {
  restarts: [],
  data: [],
  problems: [],
  unrendered: [],
  findings: [],
  images: [],
  objects: [],
};
const spec = (workers = "", rest = "", count = "1") => `castle: home
hypervisor: { proxmox: { endpoint: "https://127.0.0.1:1", node: pve, datastore: d, imageDatastore: i, bridge: vmbr0 } }
network: { cidr: 192.168.1.0/24, gateway: 192.168.1.1, vip: 192.168.1.10 }
nodes:
  controlPlanes: { count: 1, from: 192.168.1.11 }
  workers: { count: ${count}, from: 192.168.1.20, ${workers} }
${rest}
`;
const PATCHED = spec('patches: ["@../patches/a.yaml"]');
let cwd: string;

beforeEach(async () => {
  cwd = await mkdtemp(join(tmpdir(), "castle-diff-nodes-"));
  await Promise.all(["before", "after"].map((side) => mkdir(join(cwd, side))));
  await symlink(await part("talosctl"), join(cwd, "talosctl"));
  vi.stubEnv("PATH", `${cwd}:${process.env["PATH"]}`);
});
afterEach(async () => {
  vi.unstubAllEnvs();
  await rm(cwd, { recursive: true });
});

/** In paths and texts, `«old|new»` marks what changes. */
async function compare(files: Record<string, string>) {
  const changed = new Set<string>();
  for (const [side, group] of Object.entries({ before: "$1", after: "$2" })) {
    for (const entry of Object.entries(files)) {
      const [path = "", text = ""] = entry.map((one) => one.replaceAll(/«([^|]*)\|([^»]*)»/g, group));
      await mkdir(dirname(join(cwd, side, path)), { recursive: true });
      await writeFile(join(cwd, side, path), text);
      if (entry.join().includes("«")) changed.add(path);
    }
  }
  const context = { ...fakeTerminal({ cwd }).context, report: () => undefined };
  return findNodeRestarts(context, {
    before: join(cwd, "before"),
    after: join(cwd, "after"),
    changed: [...changed],
  });
}

it.each([
  [spec("memory: «4|8»GiB"), 1, "castle up restarts it for memory 4096 MiB → 8192 MiB"],
  [spec("proxmox: { cpuunits: «100|200» }"), 1, "proxmox cpuunits"],
  [spec("«|extensions: [siderolabs/iscsi-tools]»"), 1, "castle upgrade restarts it for extensions"],
  [spec("«|firmware: uefi»"), 1, "castle replace"],
  [spec("", "", "«2|1»"), 1, "castle scale"],
  [spec("", "talos: { version: v1.13.«1|2» }"), 2, "Talos v1.13.1 → v1.13.2"],
  [spec("", "kubernetes: { version: v1.36.«1|2» }"), 2, "Kubernetes v1.36.1 → v1.36.2"],
])("names the nodes that an edit restarts: %#", async (text, count, reason) => {
  const restarts = Array.from({ length: count }, () => ({ reason: expect.stringContaining(reason) }));
  expect(await compare({ "infra/«old|home».yml": text })).toMatchObject({ ...NOTHING, restarts });
});

it.each([
  { "«a|b»/castle.yaml": spec() },
  {
    "castle.yaml": spec(
      "«|labels: { a: b }, cpuType: x86-64-v2-AES, proxmox: { onboot: 0, tags: [a] }»",
      "",
      "«1|2»",
    ),
  },
  { "infra/castle.yaml": PATCHED, "patches/a.yaml": 'machine: { sysctls: { vm.swappiness: "«1|2»" } }' },
  {
    "castle.yaml": "castle: invalid\nnodes: 5",
    "talos/apps/castle.yaml": "apiVersion: v1\nkind: «ConfigMap|Secret»",
  },
  { "talos/talconfig.yaml": "# «a|b»\nclusterName: home\n" },
])("reports nothing for a harmless edit: %#", async (files) => {
  expect(await compare(files)).toEqual(NOTHING);
});

it("renders a changed patch without its secrets, and shows no value", async () => {
  const report = await compare({
    "infra/castle.yaml": PATCHED,
    "patches/a.yaml": 'machine: { env: { A: hunter«1|2», B: "${secret:b}" } }',
  });
  expect(report).toMatchObject({
    ...NOTHING,
    restarts: [{ reason: "castle up restarts it for machine.env.A" }],
  });
});

it.each([
  'machine: { env: { A: "ENC[AES256_GCM,hunter«1|2»]" } }\nsops: {}',
  "machine: { «|unknown: hunter2» }",
  "machine: { «|env: [hunter2» }",
])("names a patch whose effect is unknown: %j", async (patch) => {
  const report = await compare({ "infra/castle.yaml": PATCHED, "patches/a.yaml": patch });
  expect(report).toMatchObject({ ...NOTHING, unrendered: [{ isAffected: true }] });
  expect(JSON.stringify(report)).not.toContain("hunter");
});

it("reads no file outside the tree", async () => {
  const outside = join(cwd, "outside.yaml");
  await writeFile(outside, "machine: { env: { A: a } }");
  await symlink(outside, join(cwd, "after", "link.yaml"));
  const report = await compare({
    "castle.yaml": spec(`patches: [«|"@../outside.yaml", "@link.yaml", "@${outside}"»]`),
  });
  expect(report.restarts).toEqual([]);
  expect(report.unrendered).toHaveLength(3);
});

it("reports disks that shrink or are left behind", async () => {
  expect(
    await compare({ "castle.yaml": spec("disk: «50|40»GiB, «disks: [{ size: 10GiB }]|»") }),
  ).toMatchObject({
    ...NOTHING,
    data: [{ fate: "left-behind", reason: expect.stringContaining("data disk 1") }],
    problems: [{ message: expect.stringContaining("from 50 GiB to 40 GiB") }],
  });
});

it("reads versions from Talos files that castle does not manage", async () => {
  const report = await compare({
    "talos/talenv.yaml": "talosVersion: v1.12.«1|2»\nkubernetesVersion: v1.35.0\n",
    "nodes/a.yaml.j2": "machine:\n  kubelet:\n    image: ghcr.io/siderolabs/kubelet:v1.35.«0|1»\n",
    "talos/patches/etcd.yaml": "cluster:\n  etcd: {«|extraArgs: {}»}\n",
  });
  expect(report).toMatchObject({
    restarts: [
      { reason: expect.stringContaining("Talos v1.12.1 → v1.12.2") },
      { reason: expect.stringContaining("Kubernetes v1.35.0 → v1.35.1") },
    ],
    unrendered: [{ object: "File talos/patches/etcd.yaml", isAffected: false }],
  });
});
