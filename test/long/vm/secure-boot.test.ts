import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { stopAfterFailure } from "../../e2e/one-castle.ts";
import { canRunLab } from "../../fixtures/parts.ts";
import { BareVm, SLOWLY } from "./bare-vm.ts";

describe.skipIf(!canRunLab)("a virtual machine with keys in its TPM", () => {
  let vm: BareVm;

  async function expectUnlocked(): Promise<void> {
    await expect.poll(() => vm.read("/var/mnt/castle/photo"), SLOWLY).toBe("kept");
    expect(await vm.read("/var/note")).toBe("sealed");
    expect((await vm.get("securitystates"))["securitystate"]).toMatchObject({ secureBoot: true });
  }

  beforeAll(async () => {
    vm = await BareVm.prepare("t-tpm");
    await vm.spec({ encryption: "key: tpm, state: true", storage: "2GiB" });
    await vm.start();
    await vm.write("/var/mnt/castle/photo", "kept");
    await vm.write("/var/note", "sealed");
  });
  afterAll(() => vm.castle.remove());

  stopAfterFailure();

  it("runs with secure boot, and seals the keys of its system volumes only", async () => {
    await expectUnlocked();
    const volumes = await vm.get("volumestatuses");
    expect(["STATE", "EPHEMERAL", "u-castle"].map((name) => volumes[name].configuredEncryptionKeys)).toEqual([
      ["tpm"],
      ["tpm"],
      ["static"],
    ]);
  });

  it("unlocks them after a shutdown", async () => {
    await vm.powerCycle("off");
    await expectUnlocked();
  });

  it("unlocks them after the secure boot installer has run", async () => {
    expect((await vm.readConfig()).machine.install.image).toContain("/nocloud-installer-secureboot/");
    await vm.reinstall();
    await expectUnlocked();
  });

  it("unlocks them after a power failure", async () => {
    await vm.powerCycle("cut");
    await expectUnlocked();
  });

  it("is deleted while it runs, and leaves nothing", async () => {
    await vm.castle.run("lab", "down", "--yes", "--delete-volumes");
    expect(await vm.castle.findLeftovers()).toEqual([]);
  });
});
