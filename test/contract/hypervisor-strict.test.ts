import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { TestLab, machineBody } from "./hypervisor/lab.ts";

let lab: TestLab;

beforeEach(async () => {
  lab = await TestLab.start();
});

afterEach(async () => {
  await lab.remove();
});

describe("as strict as a real Proxmox, the hypervisor", () => {
  it("lets a grant on a deeper path replace what was inherited", async () => {
    await lab.remove();
    lab = await TestLab.start({
      grants: { "/": ["Datastore.Audit", "Datastore.Allocate"], "/storage/local": ["Datastore.Audit"] },
    });
    const remove = (storage: string) =>
      lab.call("DELETE", `nodes/pve1/storage/${storage}/content/${storage}:import/talos.qcow2`);
    expect(await remove("local")).toMatchObject({
      status: 403,
      reason: "Permission check failed (/storage/local, Datastore.Allocate)",
    });
    expect((await remove("local-lvm")).status).toBe(200);
  });

  it("delays the response to an invalid token by three seconds", async () => {
    await lab.remove();
    lab = await TestLab.start({ timing: {} });
    const startedAt = performance.now();
    expect((await lab.call("GET", "version", undefined, "me@pam!x=guess")).status).toBe(401);
    expect(performance.now() - startedAt).toBeGreaterThan(2900);
  });

  it("does not start a machine from an image that is still compressed", async () => {
    const url = "https://x/v1.11.5/nocloud-amd64.raw.gz";
    const body = { content: "import", url, filename: "talos-v1.11.5-100.qcow2" };
    await lab.task("POST", "nodes/pve1/storage/local/download-url", body);
    expect(await lab.task("POST", "nodes/pve1/qemu", machineBody(100))).toBe("OK");
    expect(await lab.task("POST", "nodes/pve1/qemu/100/status/start")).toContain("no bootable disk");
  });

  it("reports a missing image in the task's result, and leaves nothing behind", async () => {
    const disk = { scsi0: "local-lvm:0,import-from=local:import/none.qcow2" };
    expect(await lab.task("POST", "nodes/pve1/qemu", { vmid: 100, ...disk })).toBe(
      "unable to create VM 100 - failed to stat '/var/lib/vz/import/none.qcow2'",
    );
    expect((await lab.call("GET", "nodes/pve1/qemu")).data).toEqual([]);
  });

  it("does not start a machine on a bridge that the host lacks", async () => {
    await lab.machine(100, "pve1", { net0: "virtio,bridge=vmbr9" });
    expect(await lab.task("POST", "nodes/pve1/qemu/100/status/start")).toBe("bridge 'vmbr9' does not exist");
  });

  it("shows only the lock of a machine that is being created", async () => {
    await lab.remove();
    lab = await TestLab.start({ timing: {} });
    await lab.image(100);
    lab.driver.hold("create");
    await lab.call("POST", "nodes/pve1/qemu", machineBody(100, { tags: "castle" }));
    expect((await lab.call("GET", "nodes/pve1/qemu/100/config")).data).toEqual({
      lock: "create",
      digest: expect.any(String),
    });
    expect((await lab.call("GET", "cluster/resources?type=vm")).data).toEqual([
      { id: "qemu/100", type: "qemu", vmid: 100, node: "pve1", status: "unknown", lock: "create" },
    ]);
  });

  it("defers changes to memory and cores until the next start, but applies a new name immediately", async () => {
    await lab.machine(100, "pve1", { start: 1 });
    const config = "nodes/pve1/qemu/100/config";
    await lab.call("PUT", config, { memory: 4096, cores: 4, name: "renamed", delete: "boot" });
    expect((await lab.call("GET", config)).data).toMatchObject({ memory: "4096", cores: 4, name: "renamed" });
    expect((await lab.call("GET", `${config}?current=1`)).data).toMatchObject({
      memory: "2048",
      cores: 2,
      name: "renamed",
    });
    const rows = (await lab.call("GET", "nodes/pve1/qemu/100/pending")).data;
    expect(rows).toEqual(
      expect.arrayContaining([
        { key: "memory", value: "2048", pending: "4096" },
        { key: "boot", value: "order=scsi0", delete: 1 },
        { key: "name", value: "renamed" },
      ]),
    );
    lab.driver.exit(100, { kind: "reboot-requested" });
    await lab.call("PUT", config, { description: "later" });
    expect(lab.driver.machines.get(100)?.config).toMatchObject({ memory: 2048, cores: 2 });
    expect(await lab.task("POST", "nodes/pve1/qemu/100/status/reboot")).toBe("OK");
    expect(lab.driver.machines.get(100)?.config).toMatchObject({ memory: 4096, cores: 4 });
  });

  it("migrates a machine to another host, with its disks", async () => {
    await lab.machine(100, "pve1", { start: 1 });
    const migrate = "nodes/pve1/qemu/100/migrate";
    expect((await lab.call("POST", migrate, { target: "pve2" })).reason).toContain("without --online");
    expect(await lab.task("POST", migrate, { target: "pve2", online: true })).toBe("OK");
    expect(await lab.status(100, "pve2")).toBe("running");
    expect((await lab.call("GET", "nodes/pve1/qemu/100/config")).reason).toContain("does not exist");
    expect(await lab.task("POST", "nodes/pve2/qemu/100/status/reboot")).toBe("OK");
  });

  it("shows a host that is off as offline, fails its requests, and keeps serving the others", async () => {
    await lab.remove();
    const off = new Set<string>();
    lab = await TestLab.start({ outages: { hosts: off } });
    await lab.machine(100, "pve1", { start: 1 });
    await lab.machine(101, "pve2", { start: 1 });
    off.add("pve2");
    expect((await lab.call("GET", "nodes")).data).toMatchObject([
      { node: "pve1", status: "online" },
      { node: "pve2", status: "offline" },
      { node: "pve3", status: "online" },
    ]);
    expect(await lab.call("GET", "nodes/pve2/qemu/101/config")).toMatchObject({ status: 595 });
    expect(await lab.status(100)).toBe("running");
  });
});
