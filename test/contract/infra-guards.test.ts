import { describe, expect, it, vi } from "vitest";
import { findMachines } from "../../src/clients/machines/providers.ts";
import { ROLE_PRIVILEGES } from "../../src/clients/machines/proxmox/privileges.ts";
import { createProxmoxProvider } from "../../src/clients/machines/proxmox/provider.ts";
import { withProxmox } from "../../src/clients/machines/proxmox/proxmox-client.ts";
import type { CastleNode } from "../../src/spec/castle.ts";
import { NODE, POOL_GRANTS, startOneMachine, TAGS } from "./hypervisor/one-machine.ts";

const { vmid, name, mac } = NODE;
const adopted = { contract: "v1.11", platform: "nocloud", patches: [] };

describe("options that the token may not write", () => {
  it.each<[Record<string, string>, string]>([
    [{ startup: "order=3" }, "proxmox.startup needs Sys.Modify on /,"],
    [{ tags: "prod" }, "tag prod in proxmox.tags needs Sys.Modify on /,"],
    [{ rng0: "source=/dev/hwrng" }, "proxmox.rng0 needs Mapping.Use on /mapping/hwrng"],
    [{ affinity: "0-1" }, "proxmox.affinity is not an option that"],
    [{ hugepages: "2" }, "proxmox.hugepages is not an option that"],
    [{ args: "-S" }, "proxmox.args is not an option that"],
    [{ serial0: "/dev/ttyS0" }, "proxmox.serial0 is not an option that"],
  ])("refuses %j wherever castle would have to write it, and changes nothing", async (proxmox, fault) => {
    const { lab, manager, specify } = await startOneMachine({ registeredTags: ["prod"] });
    expect((await lab.call("PUT", `nodes/pve1/qemu/${vmid}/config`, proxmox)).status).not.toBe(200);
    lab.log.length = 0;
    const node = { ...NODE, proxmox };
    const run = specify(node);
    await expect(manager.assertReady(specify({ ...node, name: "new", vmid: 900 }), [])).rejects.toThrow(
      fault,
    );
    await expect(manager.assertRestartable(run, node)).rejects.toThrow(fault);

    lab.editAsRoot(vmid, { ...proxmox, tags: `${TAGS};prod` });
    await manager.assertReady(run, []);
    await manager.assertRestartable(run, node);
    await expect(manager.assertReady(run, [node])).rejects.toThrow(fault);
    await expect(manager.assertDeletable(run, [node])).rejects.toThrow(fault);
    const cards = [{ mac, dhcp: false, address: undefined }];
    const survey = await findMachines(lab.connection, [{ name, mac, cards }], run.signal);
    expect(survey.review(specify({ ...node, adopted }).castle).notes).toContainEqual(
      expect.stringContaining(fault),
    );
    expect(lab.log.filter((line) => !line.startsWith("GET"))).toEqual([]);
  });

  it("accepts and writes them with the privileges that the hints name", async () => {
    const grants = { "/": [...ROLE_PRIVILEGES, "Sys.Modify"], "/mapping/hwrng": ["Mapping.Use"] };
    const { manager, specify, shutdown } = await startOneMachine({ registeredTags: ["prod"], grants });
    const node = { ...NODE, proxmox: { startup: "order=3", tags: "prod", rng0: "/dev/hwrng" } };
    await manager.assertReady(specify(node), [node]);
    await manager.restart(specify(node), node, shutdown);
    expect(await manager.planChange(specify(node), node, {})).toBeUndefined();
  });

  it("recognizes a registered tag and names the missing privilege for a pool's token", async () => {
    const { lab, specify } = await startOneMachine({
      registeredTags: ["prod"],
      grants: POOL_GRANTS,
    });
    lab.editAsRoot(vmid, { tags: `${TAGS};prod;web` });
    const node = { ...NODE, proxmox: { tags: "prod;web;new" } };
    const connection = { ...lab.connection, pool: "k8s" };
    const manager = createProxmoxProvider(connection).manager!;
    const write = withProxmox(connection, (client) =>
      client.changeMachine(NODE, { action: "config", form: { startup: "order=1" } }),
    );
    await expect(write).rejects.toMatchObject({ hint: expect.stringContaining("--privs Sys.Modify") });
    await expect(manager.assertDeletable(specify(node), [node])).rejects.toThrow(/1 problem.*tag prod/s);
  });
});

it.each(["backup", "clone", "migrate", "snapshot-delete", "suspended"] as const)(
  "refuses to delete or wipe a machine with the lock %s",
  async (lock) => {
    const { lab, manager, specify } = await startOneMachine();
    const run = specify(NODE);
    const unlock = lab.lock(vmid, lock);
    await expect(manager.assertReady(run, [NODE])).rejects.toThrow(`${name} cannot be deleted while`);
    await expect(manager.assertDeletable(run, [NODE])).rejects.toThrow(`${name} cannot be deleted while`);
    await expect(manager.assertWipeable(run, [NODE])).rejects.toThrow(`${name} cannot be wiped while`);
    unlock();
    await Promise.all([manager.assertDeletable(run, [NODE]), manager.assertWipeable(run, [NODE])]);
  },
);

it("reports protection, and refuses an offline host", async () => {
  const { lab, manager, specify, offline } = await startOneMachine();
  const node: CastleNode = { ...NODE, adopted };
  const run = specify(node);
  lab.editAsRoot(vmid, { protection: "1" });
  await expect(manager.assertDeletable(run, [node])).rejects.toThrow("is protected");
  offline.add("pve1");
  const refusal = { code: "infra/host-offline" };
  await expect(manager.assertDeletable(run, [node])).rejects.toMatchObject(refusal);
  await expect(manager.assertWipeable(run, [node])).rejects.toMatchObject(refusal);
  await expect(manager.assertRestartable(run, node)).rejects.toMatchObject(refusal);
});

it("refuses a wipe or a new machine only if Talos would load its configuration from cicustom", async () => {
  const { lab, manager, specify } = await startOneMachine();
  const network = "network=local:snippets/net.yaml";
  const cicustom = `user=local:snippets/cp.yaml,${network}`;
  const wipe = (node: CastleNode) => manager.assertWipeable(specify(node), [node]);
  await expect(manager.assertReady(specify({ ...NODE, proxmox: { cicustom } }), [NODE])).rejects.toThrow(
    "proxmox.cicustom",
  );
  lab.editAsRoot(vmid, { cicustom });
  await expect(wipe({ ...NODE, adopted })).rejects.toThrow(`qm set ${vmid} --cicustom ${network} &&`);
  await wipe({ ...NODE, adopted: { ...adopted, platform: "metal" } });
  lab.editAsRoot(vmid, { cicustom: network });
  await wipe(NODE);
});

it("names what a new machine would lack, also for a node that was not adopted", async () => {
  const { lab, manager, specify, managed } = await startOneMachine({
    extras: new Map([[vmid, { snapshots: ["old"] }]]),
  });
  managed.add(vmid);
  lab.editAsRoot(vmid, { scsi1: `local-lvm:vm-${vmid}-disk-1,backup=0,serial=osd0,size=1G` });
  const text = (await manager.describeDifferences(specify(NODE), [NODE], [])).notes.join("\n");
  expect(text).toContain("would lack scsi1: backup=0,serial=osd0");
  expect(text).toContain("would lack high availability, because the API token lacks Sys.Console on /");
  expect(text).toContain("would lack the snapshot old");
  expect(text).not.toContain("k8s");
});

it.each<NonNullable<CastleNode["proxmox"]>>([
  { scsi0: { ssd: "on", iothread: "yes", backup: "no", discard: "on" }, net0: { firewall: "on" } },
  { numa: "on", tablet: "no" },
])("needs only one restart for %j", async (proxmox) => {
  const { manager, specify, shutdown, datacenter } = await startOneMachine();
  const node = { ...NODE, proxmox };
  await manager.restart(specify(node), node, shutdown);
  expect(await manager.planChange(specify(node), node, {})).toBeUndefined();
  expect(datacenter.fleet.get("pve1", vmid).options["scsi0"]).toMatch(/discard=on.*ssd=1/);
});

it("fails if a value reads back differently, and still starts the machine", async () => {
  const { lab, manager, specify, shutdown, machine, datacenter } = await startOneMachine();
  vi.spyOn(datacenter.file, "save").mockImplementation(async () => lab.editAsRoot(vmid, { cpulimit: "1.5" }));
  const node = { ...NODE, proxmox: { cpulimit: "1.50" } };
  await expect(manager.restart(specify(node), node, shutdown)).rejects.toThrow(
    "cpulimit as 1.5 instead of 1.50",
  );
  expect(machine.power).toBe("running");
});

it("checks a handover first, and undoes it only on the same machines", async () => {
  const { lab, provider, manager, specify, offline } = await startOneMachine();
  const run = specify(NODE);
  const unlock = lab.lockForBackup(vmid);
  await expect(manager.assertTaggable(run)).rejects.toThrow("cannot be changed while");
  unlock();
  offline.add("pve1");
  await expect(manager.assertTaggable(run)).rejects.toMatchObject({
    code: "infra/host-offline",
    hint: expect.not.stringContaining("replace"),
  });
  offline.clear();
  const marks = await manager.listMarks(run);
  await manager.release(run, run.home);
  const unlockUntagged = lab.lockForBackup(vmid);
  await expect(manager.assertTaggable(run)).rejects.toThrow("cannot be changed while");
  unlockUntagged();
  const others = marks.map((mark) => ({ ...mark, mac: "BC:24:11:99:99:99" }));
  await expect(manager.restoreMarks(run, [...marks, ...others])).rejects.toMatchObject({
    code: "infra/foreign-machine",
  });
  expect(await provider.list(run)).toEqual([]);
  await manager.restoreMarks(run, marks);
  expect(await provider.list(run)).toMatchObject([{ tags: TAGS.split(";") }]);
});
