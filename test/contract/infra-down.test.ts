import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { join } from "node:path";
import { writeFile } from "node:fs/promises";
import { backupFileName, volumesFileName } from "../../src/formats/backup/file-name.ts";
import { openBackupStorage } from "../../src/cluster/backup/open-storage.ts";
import { requireInfrastructure } from "../../src/cluster/hypervisor/infrastructure.ts";
import { warnOfLostDisks } from "../../src/cluster/backup/loss/lost-disks.ts";
import { loadCastle } from "../../src/cluster/config/spec-file.ts";
import { createBackup } from "../../src/cluster/backup/take/create-backup.ts";
import { markRestoreStarted } from "../../src/cluster/infrastructure/ledger/unfinished.ts";
import { withProxmox } from "../../src/clients/machines/proxmox/proxmox-client.ts";
import { ensureDataDisks } from "../../src/clients/machines/proxmox/storage/data-disks.ts";
import type { Castle } from "../../src/spec/castle.ts";
import { STORAGE_WWN } from "../../src/spec/identity.ts";
import { known } from "../../src/spec/known.ts";
import { Secret } from "../../src/support/secret.ts";
import { castle, fakeTerminal } from "../fixtures/cli-context.ts";
import { memoryStore } from "../fixtures/memory-store.ts";
import { part, partsStore } from "../fixtures/parts.ts";
import { editMachine, type TestProxmox, startProxmox } from "./infra-hypervisor.ts";
import { HOME, writeAs } from "../fixtures/backup-history.ts";

const node = "keep-cp-1";
const disks = [{ node, host: "pve1", volume: `local-lvm:vm-191099-data-${node}`, size: 10 }];
let proxmox: TestProxmox;

function describeTerminal() {
  const { folder, token } = proxmox.lab;
  const { env } = fakeTerminal({ cwd: folder }).context;
  return { cwd: folder, env: { ...env, CASTLE_PARTS: partsStore.objects.root, PROXMOX_VE_API_TOKEN: token } };
}

const down = async (...flags: string[]): Promise<unknown> =>
  JSON.parse((await castle(describeTerminal(), "down", "-o", "json", ...flags)).stdout);
const list = async (path: string) => (await proxmox.lab.call("GET", `nodes/pve1/${path}`)).data;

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
nodes: { controlPlanes: { count: 1, from: 192.168.1.211, workloads: true }, workers: { count: 0 } }
storage: { size: 10GiB }
`,
  );
  const context = await loadCastle(fakeTerminal(describeTerminal()).context, "castle.yaml");
  talosVersions.push(context.castle.talos.version);
  await createDataDisks(context.castle);
  await proxmox.terraform(context.castle).apply();
});
afterAll(async () => {
  vi.unstubAllEnvs();
  await proxmox.lab.remove();
});

it("down --yes refuses to destroy a data disk that was moved in Proxmox", async () => {
  const context = await loadCastle(fakeTerminal(describeTerminal()).context, "castle.yaml");
  const machine = known(context.castle.nodes[0]);
  await proxmox.lab.task("POST", `nodes/pve1/qemu/${machine.vmid}/status/stop`);
  await editMachine(proxmox, machine, { scsi30: `local-lvm:10,wwn=0x${STORAGE_WWN}` });
  expect(await down("--yes")).toMatchObject({ code: "infra/extra-disks" });
  await editMachine(proxmox, machine, { scsi30: `${disks[0]?.volume},wwn=0x${STORAGE_WWN}` });
  await editMachine(proxmox, machine, { delete: "unused0" });
});

it("down --yes refuses a machine that is off, because it may have volumes", async () => {
  expect(await down("--yes")).toMatchObject({ code: "volume/not-saved" });
});

it("down names the machines before it asks, and with --dry-run", async () => {
  expect(await down("--accept-data-loss")).toMatchObject({
    message: expect.stringContaining(`${node}: VM 191000 on pve1`),
  });
  expect(await down("--yes", "--accept-data-loss", "--dry-run")).toMatchObject({
    dryRun: true,
    machines: [node],
    keptDisks: disks,
  });
  expect(await list("qemu")).toHaveLength(2);
});

it("down --yes keeps the data disks", async () => {
  expect(await down("--yes", "--accept-data-loss")).toMatchObject({
    machines: [node],
    extraDisks: [],
    keptDisks: disks,
    deletedDisks: [],
  });
  expect(await list("storage/local-lvm/content")).toHaveLength(1);
});

it("down --delete-volumes names them, asks, and deletes them with their holder", async () => {
  expect(await down("--delete-volumes")).toMatchObject({
    code: "lifecycle/needs-yes",
    message: expect.stringContaining(`delete all volumes on the data disk of ${node} (10 GiB)`),
  });
  expect(await down("--delete-volumes", "--yes")).toMatchObject({ keptDisks: [], deletedDisks: disks });
  expect([await list("storage/local-lvm/content"), await list("qemu")]).toEqual([[], []]);
});

async function openRun() {
  const context = await loadCastle(fakeTerminal(describeTerminal()).context, "castle.yaml");
  return {
    ...context,
    infrastructure: await requireInfrastructure(context),
    store: memoryStore(),
    storage: openBackupStorage(context),
    report: vi.fn<typeof context.report>(),
  };
}

it("a warning then says so if the backups cannot be read", async () => {
  const run = await openRun();
  const backup = { to: "castle.yaml", volumes: { include: ["*/*"] }, maxAgeHours: 26 };
  await warnOfLostDisks({ ...run, castle: { ...run.castle, backup } }, run);
  expect(run.report.mock.calls.at(-1)).toMatchObject([{ message: expect.stringContaining("It is unknown") }]);
});

it("a warning then names the volumes that only backups have, until there are new disks", async () => {
  const run = await openRun();
  const name = backupFileName({ castle: "keep", taken: run.now() });
  const own = { claim: "shop/db", node, disk: "", snapshot: "", bytes: 1, files: 1, hook: false };
  const held = [own, { ...own, claim: "shop/files", source: { storageClass: "nfs", method: "files" } }];
  const volumes = { held, missing: [], foreign: [], disks: [] };
  await run.storage.write(name, Buffer.of());
  await run.storage.write(volumesFileName(name), Buffer.from(JSON.stringify(volumes)));
  await warnOfLostDisks(run, run);
  await createDataDisks(run.castle);
  await warnOfLostDisks(run, run);
  expect(run.report.mock.calls).toMatchObject([[{ message: expect.stringContaining("of shop/db from") }]]);
});

it("no backup is taken until a restore has filled the new disks", async () => {
  const run = { ...(await openRun()), spec: "", identity: new Secret(""), retention: {} };
  await markRestoreStarted(run, "newest", { volumes: true });
  await expect(createBackup({ ...run, ...writeAs(HOME), recipient: "" })).rejects.toMatchObject({
    code: "lifecycle/unfinished",
  });
});

function createDataDisks(spec: Castle): Promise<void> {
  const { connection } = proxmox;
  return withProxmox(connection, (client) =>
    ensureDataDisks({ castle: spec, connection, client }, () => undefined),
  );
}
