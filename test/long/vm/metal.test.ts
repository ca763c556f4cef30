import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, describe, expect, it } from "vitest";
import { stopAfterFailure } from "../../e2e/one-castle.ts";
import { canRunLab } from "../../fixtures/parts.ts";
import { SLOWLY } from "./bare-vm.ts";
import { ADDRESS, MAC, PhysicalMachine } from "./physical-machine.ts";

/** Without a kubelet, `castle up` gets no further. */
const ETCD_RUNS = /^✓ etcd: all control planes/m;
const SELECTED = { model: "Arch*", size: ">= 10GB" };

describe.skipIf(!canRunLab)("a machine with two disks that no hypervisor manages", () => {
  let machine: PhysicalMachine;
  let before: readonly string[];
  const hashDisks = () => Promise.all(["PHOTOS", "STICK", "SYSTEM"].map((serial) => machine.hash(serial)));
  const plan = async () => (await machine.castle(["plan", "--install-tools"])).output;
  const raise = async (...flags: readonly string[]) => {
    const { output } = await machine.castle(["up", "--timeout=600", ...flags], ETCD_RUNS);
    expect(output).toMatch(ETCD_RUNS);
    return output;
  };

  beforeAll(async () => {
    machine = await PhysicalMachine.prepare("t-metal");
    await machine.boot();
    before = await hashDisks();
  });
  afterEach(async ({ task }) => {
    if (task.result?.state !== "fail") return;
    process.stderr.write((await readFile(join(machine.folder, "console.log"), "utf8")).slice(-8_000));
  });
  afterAll(() => machine.remove());

  stopAfterFailure();

  it("shows its disks in plan, and refuses a selection that matches two", async () => {
    await machine.spec({ model: "Archive" });
    await expect.poll(plan, { interval: 10_000, timeout: SLOWLY.timeout / 3 }).toContain("matches 2 disks");
    const output = await plan();
    expect(output).toMatch(/\(268MB, .*which has old-photos \(ext\w+, 268MB\)/);
    expect(output).toMatch(/model "Stick".*which is a boot medium/);
  });

  it.each([
    [{ model: "Archive" }, ["--yes"], "matches 2 disks"],
    [{ model: "Stick" }, ["--yes"], "matches only a boot medium"],
    [SELECTED, [], /This would install Talos on anvil .* and erase .*12\.9GB.* old-system/],
  ])("changes no disk for %j with the flags %j", async (disk, flags, reason) => {
    await machine.spec(disk);
    const { exitCode, output } = await machine.castle(["up", ...flags]);
    expect(output).toMatch(reason);
    expect(exitCode).toBeGreaterThan(0);
    expect(await hashDisks()).toEqual(before);
  });

  it("is installed on the selected disk, and the others stay byte for byte as they were", async () => {
    expect(await raise("--yes")).toContain("✓ anvil: Talos installed");
    const [photos, stick, system] = await hashDisks();
    expect([photos, stick]).toEqual(before.slice(0, 2));
    expect(system).not.toBe(before[2]);
    // Only the installed system has this argument.
    expect(await machine.talosctl("read", "/proc/cmdline")).toContain("castle.test=1");
    const config = await machine.talosctl("get", "machineconfig", "v1alpha1", "-o", "yaml");
    expect([MAC, "/metal-installer/", "/dev/disk/by-id/"].filter((word) => !config.includes(word))).toEqual(
      [],
    );
  });

  it("matches castle.yaml afterward, and stays through down", async () => {
    expect(await plan()).toContain("Cluster shelf matches its configuration");
    expect((await machine.castle(["status"])).stdout).toMatch(/anvil +control plane +\S+ +anvil +running/);
    expect((await machine.castle(["down", "--yes"])).stdout).toContain("Kept: the physical machines anvil");
  });

  it("returns after a reset without a question, with its other disks untouched", async () => {
    expect((await machine.castle(["reset", "--yes", "--timeout=600"])).output).toContain("anvil wiped");
    expect(await raise()).not.toContain("Talos installed");
    expect(await machine.talosctl("get", "meta", "0x0a", "-o", "yaml")).toContain(`${ADDRESS}/24`);
    expect((await hashDisks()).slice(0, 2)).toEqual(before.slice(0, 2));
  });

  it("restarts itself for a change of its configuration", async () => {
    const readBoot = () => machine.talosctl("read", "/proc/sys/kernel/random/boot_id");
    const boot = await readBoot();
    await machine.spec(SELECTED, [{ machine: { env: { CASTLE_TEST: "1" } } }]);
    expect(await raise()).toMatch(/✓ anvil: machine\.env.* with a restart/);
    expect(await readBoot()).not.toBe(boot);
  });
});
