import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { join } from "node:path";
import { writeFile } from "node:fs/promises";
import { requireInfrastructure } from "../../src/cluster/hypervisor/infrastructure.ts";
import { loadCastle } from "../../src/cluster/config/spec-file.ts";
import { assertNoExtraDisks } from "../../src/cluster/infrastructure/data-disks.ts";
import { getNode } from "../../src/features/nodes/replace.ts";
import { castle, fakeTerminal } from "../fixtures/cli-context.ts";
import { part, partsStore } from "../fixtures/parts.ts";
import {
  createVolume,
  editMachine,
  type TestProxmox,
  readOptions,
  startProxmox,
} from "./infra-hypervisor.ts";

const node = "keep-worker-1";
let proxmox: TestProxmox;
let extraDisks: readonly { node: string; volume: string; key?: string }[];

function describeTerminal() {
  const { folder, token } = proxmox.lab;
  const { env } = fakeTerminal({ cwd: folder }).context;
  return { cwd: folder, env: { ...env, CASTLE_PARTS: partsStore.objects.root, PROXMOX_VE_API_TOKEN: token } };
}

const run = (line: string) => castle(describeTerminal(), ...line.split(" "));
const load = () => loadCastle(fakeTerminal(describeTerminal()).context, "castle.yaml");
const findUnnamed = (text: string) => extraDisks.filter(({ volume }) => !text.includes(volume));

// castle has no secrets of these machines, so it talks only to the hypervisor.
beforeAll(async () => {
  const talosVersions: string[] = [];
  proxmox = await startProxmox(await part("terraform-provider-proxmox"), { talosVersions });
  vi.stubEnv("TF_CLI_CONFIG_FILE", proxmox.cliConfig);
  await writeFile(
    join(proxmox.lab.folder, "castle.yaml"),
    `castle: keep
hypervisor: { proxmox: { endpoint: "${proxmox.connection.endpoint}", node: pve1, insecure: true } }
network: { cidr: 192.168.1.0/24, gateway: 192.168.1.1, vip: 192.168.1.210 }
nodes:
  controlPlanes: { count: 1, from: 192.168.1.211 }
  workers: { count: 1, from: 192.168.1.214, cores: 2 }
`,
  );
  const context = await load();
  talosVersions.push(context.castle.talos.version);
  await proxmox.terraform(context.castle).apply();
  const worker = getNode(context, node);
  const { host, vmid } = worker;
  const scsi3 = await createVolume(proxmox, host, 9999, "pvc");
  await editMachine(proxmox, worker, { scsi1: "local-lvm:1", scsi2: "local-lvm:1", scsi3, cores: 3 });
  await proxmox.lab.task("POST", `nodes/${host}/qemu/${vmid}/status/reboot`);
  await editMachine(proxmox, worker, { delete: "scsi2", serial0: "socket", onboot: 0 });
  proxmox.lab.editAsRoot(vmid, { hostpci0: "0000:7f:00.0" });
  extraDisks = [
    { node, volume: `local-lvm:vm-${vmid}-disk-1`, key: "scsi1" },
    { node, volume: `local-lvm:vm-${vmid}-disk-2`, key: "unused0" },
    { node, volume: await createVolume(proxmox, host, vmid, "loose") },
  ];
});
afterAll(async () => {
  vi.unstubAllEnvs();
  await proxmox.lab.remove();
});

it("plan shows old and new values, restarts, and the devices that are not castle's", async () => {
  const { stdout } = await run("plan");
  expect(stdout.split("\n").filter((line) => line.startsWith("  ~"))).toEqual([
    `  ~ machine ${node}: onboot 0 → 1, without a restart`,
    `  ~ machine ${node}: cores 3 → 2, with a restart`,
  ]);
  expect(stdout.match(/\w+(?= \(.*\) is not managed by castle)/g)).toEqual([
    "hostpci0",
    "scsi1",
    "scsi3",
    "serial0",
    "unused0",
  ]);
});

it.each([`replace ${node}`, "scale --workers 0"])("%s --dry-run names the extra disks", async (line) => {
  expect(findUnnamed((await run(`${line} --dry-run`)).stdout)).toEqual([]);
  expect(JSON.parse((await run(`${line} --dry-run -o json`)).stdout)).toMatchObject({ extraDisks });
});

it.each([
  [`replace ${node}`, "lifecycle/secrets-lost"],
  ["scale --workers 0", "lifecycle/secrets-lost"],
  ["down --accept-data-loss", "lifecycle/needs-yes"],
])("%s has the plan of its dry run, and stops with %s", async (line, code) => {
  const { plan } = JSON.parse((await run(`${line} --dry-run -o json`)).stdout);
  const { stdout } = await run(`${line} -o json`);
  const notes = plan.notes.filter((note: string) => !note.startsWith("Only the real run can prove"));
  expect(JSON.parse(stdout)).toMatchObject({ code, details: { plan: { ...plan, notes } } });
  expect(findUnnamed(stdout)).toEqual([]);
});

it("a deletion without a question is refused only for the machine that has them", async () => {
  const context = await load();
  const sources = { ...context, infrastructure: await requireInfrastructure(context) };
  await assertNoExtraDisks(sources, getNode(context, "keep-cp-1"));
  await expect(assertNoExtraDisks(sources, getNode(context, node))).rejects.toMatchObject({
    code: "infra/extra-disks",
    details: { extraDisks },
  });
  const spare = { ...getNode(context, node), disks: [{ size: 1 }] };
  await expect(assertNoExtraDisks(sources, spare, "", { isSpare: true })).rejects.toMatchObject({
    details: { extraDisks: extraDisks.slice(1) },
  });
});

it("only the disks of proxmox-csi are detached after a wipe", async () => {
  const context = await load();
  const machine = getNode(context, node);
  const before = Object.keys(await readOptions(proxmox, machine)).sort();
  await editMachine(proxmox, machine, { scsi9: "local-lvm:vm-9999-pvc,backup=0,wwn=0x5056432d49443039" });
  const { disks } = await (await requireInfrastructure(context)).provider();
  await disks?.detachCsi(context, context.report);
  expect(Object.keys(await readOptions(proxmox, machine)).sort()).toEqual(before);
});

it("down --yes warns of them and destroys no other, without a state and without waiting for the guests", async () => {
  const shutdowns = vi.spyOn(proxmox.lab.driver, "shutdown");
  const { stdout, stderr } = await run("down --yes --accept-data-loss -o json");
  expect(JSON.parse(stdout)).toMatchObject({ machines: ["keep-cp-1", node], extraDisks });
  expect(findUnnamed(stderr)).toEqual([]);
  expect(shutdowns).not.toHaveBeenCalled();
  const left = await proxmox.lab.call("GET", "nodes/pve1/storage/local-lvm/content");
  expect(left.data).toMatchObject([{ volid: "local-lvm:vm-9999-pvc" }]);
});
