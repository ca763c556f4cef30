import { mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { canRunLab } from "../../fixtures/parts.ts";
import { ContainerMachines } from "../../../src/lab/machine/container-machines.ts";
import type { MachineConfig } from "../../../src/lab/machine/machine.ts";
import { machineNames } from "../../../src/lab/machine/names.ts";

const VERSIONS = ["v1.11.5", "v1.12.6"];
let location: { readonly lab: string; readonly state: string };
let machines: ContainerMachines;

const rootfsOf = (version: string) => join(location.state, "parts", version);

beforeEach(async () => {
  location = { lab: "t-choice", state: await mkdtemp(join(tmpdir(), "castle-choice-")) };
  for (const version of VERSIONS) {
    await mkdir(join(rootfsOf(version), "usr/sbin"), { recursive: true });
    await mkdir(join(rootfsOf(version), "opt"));
    await writeFile(join(rootfsOf(version), "usr/sbin/init"), "");
    await writeFile(join(rootfsOf(version), "opt/version"), version);
  }
  const findSystem = (talos: string) => ({ rootfs: rootfsOf(talos) });
  machines = await ContainerMachines.open(location, {
    rootfs: rootfsOf("v1.11.5"),
    runc: "runc",
    findSystem,
  });
});
afterEach(async () => {
  machines.close();
  await rm(location.state, { recursive: true });
});

const config = (image: string): MachineConfig => ({
  vmid: 211,
  name: "fortress-cp-1",
  cards: [],
  cores: 1,
  memory: 256,
  image,
  nameservers: [],
});

const start = (image: string) => machines.start(config(image));
const version = () => readFile(join(machineNames(location, 211).disk, "opt/version"), "utf8");

// Without a LAN no machine starts: its disk, which is filled before, shows what it would have booted.
describe.skipIf(!canRunLab)("starting a container machine", () => {
  it("uses the system of its Talos version, also after an upgrade", async () => {
    for (const image of VERSIONS) {
      await expect(start(image)).rejects.toMatchObject({ code: "machine/no-lan" });
      expect(await version()).toBe(image);
    }
  });

  it("fails with a hint if the parts for its Talos version are missing", async () => {
    await expect(start("v1.13.9")).rejects.toMatchObject({
      code: "machine/no-image",
      message: expect.stringContaining("Talos v1.13.9"),
      hint: expect.stringContaining("castle parts build -f FILE"),
    });
  });
});
