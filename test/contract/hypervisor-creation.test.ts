import { expect, it, onTestFinished } from "vitest";
import { ROLE_PRIVILEGES } from "../../src/clients/machines/proxmox/privileges.ts";
import type { HypervisorSettings } from "../../src/lab/hypervisor/settings.ts";
import { known } from "../../src/spec/known.ts";
import { TestLab } from "./hypervisor/lab.ts";

async function start(settings: Partial<HypervisorSettings>): Promise<TestLab> {
  const lab = await TestLab.start({ grants: { "/": ROLE_PRIVILEGES }, ...settings });
  onTestFinished(() => lab.remove());
  return lab;
}

it("keeps the cloud-init drive of a removed configuration on shared storage, where it blocks the next machine", async () => {
  const lab = await start({
    storages: [{ name: "nas", type: "dir", content: ["images"], path: "/mnt/pve/nas", isShared: true }],
  });
  const create = (host: string) =>
    lab.task("POST", `nodes/${host}/qemu`, { vmid: 303, ide2: "nas:cloudinit" });
  await create("pve3");
  known(lab.hypervisor.datacenter).file.state.vms.delete(303);
  lab.driver.machines.delete(303);
  expect(await create("pve1")).toBe(
    "unable to create VM 303 - disk image '/mnt/pve/nas/images/303/vm-303-cloudinit.qcow2' already exists",
  );
  await lab.task("DELETE", "nodes/pve1/storage/nas/content/nas:303/vm-303-cloudinit.qcow2");
  expect(await create("pve1")).toBe("OK");
  await lab.call("PUT", "nodes/pve1/qemu/303/config", { delete: "ide2" });
  expect((await lab.call("GET", "nodes/pve2/storage/nas/content")).data).toEqual([]);
});

it("requires Mapping.Use for a custom CPU model", async () => {
  const lab = await start({});
  expect(await lab.call("POST", "nodes/pve1/qemu", { vmid: 303, cpu: "custom-rack" })).toMatchObject({
    status: 403,
    reason: "Permission check failed (/mapping/cpu/rack, Mapping.Use)",
  });
});

it("refuses even an allowed tag at creation if tags are restricted, and accepts it afterward", async () => {
  const lab = await start({ userTags: { allow: "list", list: ["castle"] } });
  expect(await lab.task("POST", "nodes/pve1/qemu", { vmid: 303, tags: "castle" })).toContain(
    "Sys.Modify for modifying tag 'HASH(0x",
  );
  await lab.task("POST", "nodes/pve1/qemu", { vmid: 303 });
  const tag = async (tags: string) => (await lab.call("PUT", "nodes/pve1/qemu/303/config", { tags })).status;
  expect([await tag("castle"), await tag("castle;other")]).toEqual([200, 403]);
});

it("marks the privileges from a pool with 0, and ends those on a machine's path with the machine", async () => {
  const lab = await start({ grants: { "/pool/castle": ROLE_PRIVILEGES, "/vms/304": ROLE_PRIVILEGES } });
  await lab.call("POST", "pools", { poolid: "castle" });
  await lab.task("POST", "nodes/pve1/qemu", { vmid: 303, pool: "castle" });
  await lab.task("POST", "nodes/pve1/qemu", { vmid: 304 });
  expect((await lab.call("GET", "access/permissions")).data).toMatchObject({
    "/pool/castle": { "VM.Allocate": 1 },
    "/vms/303": { "VM.Allocate": 0 },
    "/vms/304": { "VM.Allocate": 1 },
  });
  for (const vmid of [303, 304]) {
    await lab.task("DELETE", `nodes/pve1/qemu/${vmid}`);
    expect((await lab.call("POST", "nodes/pve1/qemu", { vmid })).status).toBe(403);
  }
});
