import { readFile, statfs, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { ContainerMachines } from "../../src/lab/machine/container-machines.ts";
import { run } from "../../src/support/run.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { machineConfig, type MachineLab, openMachineLab } from "./machine/lab.ts";

let lab: MachineLab;
let machines: ContainerMachines;

const MIB = 1024 ** 2;
const locate = async (vmid: number, name: string) =>
  `/proc/${await machines.initPid(vmid)}/root/var/mnt/castle/${name}`;

describe.skipIf(!canRunLab)("a data disk", () => {
  beforeAll(async () => {
    lab = await openMachineLab("t-data-disk");
    machines = await lab.open();
  });
  afterAll(async () => {
    machines.close();
    await lab.close();
  });

  test("fills up, outlives its machine, grows at a start, and leaves no loop device", async () => {
    const dataDisk = { file: join(lab.state, "data disks", "a.img"), size: 32 * MIB };
    await machines.create(211);
    await machines.start({ ...machineConfig(211), dataDisk });
    await writeFile(await locate(211, "row"), "kept");
    await expect(writeFile(await locate(211, "big"), Buffer.alloc(32 * MIB))).rejects.toThrow("ENOSPC");
    expect(await readFile("/proc/self/mountinfo", "utf8")).not.toContain(lab.state);
    await machines.powerOff(211);
    await machines.wipe(211);
    await machines.destroy(211);

    await machines.create(212);
    await machines.start({ ...machineConfig(212), dataDisk: { ...dataDisk, size: 128 * MIB } });
    expect(await readFile(await locate(212, "row"), "utf8")).toBe("kept");
    const { bavail, bsize } = await statfs(await locate(212, ""));
    expect(bavail * bsize).toBeGreaterThan(64 * MIB);
    await machines.powerOff(212);
    await expect
      .poll(async () => (await run("losetup", ["-j", dataDisk.file])).stdout, { timeout: 20_000 })
      .toBe("");
  });

  test("is not mounted by a second machine until the first has stopped", async () => {
    const dataDisk = { file: join(lab.state, "data disks", "b.img"), size: 32 * MIB };
    for (const vmid of [211, 212]) await machines.create(vmid);
    await machines.start({ ...machineConfig(211), dataDisk });
    const second = machines.start({ ...machineConfig(212), dataDisk });
    expect(await Promise.race([second, delay(1_000, "waits")])).toBe("waits");
    await writeFile(await locate(211, "row"), "kept");
    await machines.powerOff(211);
    await second;
    expect(await readFile(await locate(212, "row"), "utf8")).toBe("kept");
  });
});
