import { once } from "node:events";
import { createServer } from "node:http";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { labControl, type LabControl } from "../../src/lab/daemon/control-client.ts";
import { readSettings } from "../../src/lab/daemon/settings.ts";
import type { MemoryMachines } from "./hypervisor/memory-machines.ts";
import { SystemsDaemon } from "./hypervisor/systems-daemon.ts";

const VMID = 211;
const image = { repository: "ghcr.io/siderolabs/kubelet", tag: "v1.34.4", layout: "/parts/kubelet" };

let daemon: SystemsDaemon;
let driver: MemoryMachines;
let control: LabControl;

beforeEach(async () => {
  daemon = await SystemsDaemon.start();
  ({ driver, control } = daemon);
  await daemon.startMachines([VMID]);
});
afterEach(() => daemon.remove());

const add = (version: string) =>
  control.call("system", { system: { version, path: `/parts/${version}` }, images: [image] });
const install = (version: string) => control.call("install", { vmid: VMID, version });
const restart = () => control.call("restart", { vmid: VMID });
const download = () =>
  daemon.api.call("POST", "nodes/pve1/storage/local/download-url", {
    content: "import",
    filename: "talos-v1.12.6.qcow2",
    url: "https://factory.talos.dev/image/0/v1.12.6/nocloud-amd64.qcow2",
  });
const running = () => driver.machines.get(VMID)?.config?.image;

/** Ends the guest, and waits until the hypervisor has dealt with it. */
async function exit(kind: "crashed" | "reboot-requested"): Promise<void> {
  driver.exit(VMID, kind === "crashed" ? { kind, detail: "init ended with exit code 1" } : { kind });
  await daemon.api.call("PUT", `nodes/pve1/qemu/${VMID}/config`, { description: "later" });
}

describe("a system that is added to a running lab", () => {
  it("is kept in its settings, with its images in the registry", async () => {
    await add("v1.12.6");
    expect(daemon.seeded).toEqual([image]);
    const settings = await readSettings(daemon.folders);
    expect(settings?.parts).toMatchObject({
      rootfs: { version: "v1.12.6", path: "/parts/v1.12.6" },
      systems: [{ version: "v1.11.5", path: "/parts/v1.11.5" }],
      images: [image],
    });
  });

  it("can be the image of a new machine at once", async () => {
    expect(await download()).toMatchObject({
      status: 400,
      errors: { url: "Talos v1.12.6 is not in this lab, which has v1.11.5" },
    });
    await add("v1.12.6");
    expect((await download()).status).toBe(200);
  });
});

describe("an installation", () => {
  it("changes nothing until the restart, which boots it", async () => {
    await add("v1.12.6");
    await install("v1.12.6");
    expect([running(), driver.machines.get(VMID)?.starts]).toEqual(["v1.11.5", 1]);
    await restart();
    expect([running(), driver.machines.get(VMID)?.starts]).toEqual(["v1.12.6", 2]);
    expect(driver.machines.get(VMID)?.wipes).toBe(0);
  });

  it("is remembered by the next daemon", async () => {
    await add("v1.12.6");
    await install("v1.12.6");
    await daemon.close();
    await daemon.open();
    await restart();
    expect(running()).toBe("v1.12.6");
  });

  it.each([
    ["a version that the lab has not got", "v1.12.5", "machine/no-image", "v1.12.5 is not in lab"],
    ["a jump over a minor version", "v1.13.9", "lifecycle/upgrade-order", "skip a minor version"],
    ["an older minor version", "v1.10.9", "lifecycle/upgrade-order", "downgrades are not supported"],
  ])("refuses %s", async (_, version, code, message) => {
    await add("v1.13.9");
    await add("v1.10.9");
    await expect(install(version)).rejects.toMatchObject({ code, message: expect.stringContaining(message) });
    await restart();
    expect(running()).toBe("v1.11.5");
  });

  it("refuses a machine that is off", async () => {
    await add("v1.12.6");
    await driver.powerOff(VMID);
    await expect(install("v1.12.6")).rejects.toMatchObject({ code: "lab/refused" });
  });
});

describe("a rollback", () => {
  beforeEach(async () => {
    await add("v1.12.6");
  });

  it("switches between the two systems on request", async () => {
    await install("v1.12.6");
    await restart();
    expect(await control.call("rollback", { vmid: VMID })).toEqual({ version: "v1.11.5" });
    expect(running()).toBe("v1.11.5");
    expect(await control.call("rollback", { vmid: VMID })).toEqual({ version: "v1.12.6" });
    expect(running()).toBe("v1.12.6");
  });

  it("cancels an installation that has not been booted yet", async () => {
    await install("v1.12.6");
    expect(await control.call("rollback", { vmid: VMID })).toEqual({ version: "v1.11.5" });
    expect(running()).toBe("v1.11.5");
  });

  it("is refused if nothing was installed", async () => {
    await expect(control.call("rollback", { vmid: VMID })).rejects.toMatchObject({
      code: "lifecycle/upgrade-order",
    });
    expect(driver.machines.get(VMID)?.starts).toBe(1);
  });

  it.each(["crashed", "reboot-requested"] as const)(
    "is automatic after a first boot that ends with %s before it is ready",
    async (kind) => {
      driver.unbootable.add("v1.12.6");
      await install("v1.12.6");
      await restart();
      await exit(kind);
      expect([running(), driver.machines.get(VMID)?.power]).toEqual(["v1.11.5", "running"]);
    },
  );

  it("is automatic if the machine does not start", async () => {
    await install("v1.12.6");
    const start = driver.start.bind(driver);
    driver.start = async (config) => {
      if (config.image === "v1.12.6") throw new Error("its init ended at once");
      await start(config);
    };
    await restart();
    expect([running(), driver.machines.get(VMID)?.power]).toEqual(["v1.11.5", "running"]);
  });

  it("is no longer automatic once the new system has become ready", async () => {
    await install("v1.12.6");
    await restart();
    await exit("reboot-requested");
    expect(running()).toBe("v1.12.6");
    driver.unbootable.add("v1.12.6");
    await restart();
    await exit("crashed");
    expect([running(), driver.machines.get(VMID)?.power]).toEqual(["v1.12.6", "stopped"]);
  });
});

it("a daemon of another build is reported with a fix", async () => {
  const socket = join(daemon.folders.states, "old.sock");
  const old = createServer((_, response) => {
    response.writeHead(404);
    response.end(JSON.stringify({ code: "lab/refused", message: "no operation install" }));
  }).listen(socket);
  await once(old, "listening");
  await expect(
    labControl({ lab: "t-old", socket }).call("install", { vmid: VMID, version: "v1.12.6" }),
  ).rejects.toMatchObject({
    code: "lab/refused",
    message: expect.stringContaining("started by another build of castle"),
    hint: expect.stringContaining("castle up"),
  });
  old.close();
});
