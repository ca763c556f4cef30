import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, describe, expect, it } from "vitest";
import { setAt } from "../../../src/spec/config-tree.ts";
import { joinDocuments, splitDocuments } from "../../../src/clients/talos/config-text.ts";
import { versions } from "../../../src/support/versions.ts";
import { systemsOf, waitForStatus } from "../../e2e/cluster.ts";
import { nextPatch, prepareNextPatch } from "../../e2e/next-patch.ts";
import { stopAfterFailure } from "../../e2e/one-castle.ts";
import { canRunLab } from "../../fixtures/parts.ts";
import { SLOWLY } from "./bare-vm.ts";
import { buildNextImager } from "./next-image.ts";
import { ADDRESS, MAC, PhysicalMachine, SELECTED } from "./physical-machine.ts";

/** Without a kubelet, `castle up` gets no further. */
const ETCD_RUNS = /^✓ etcd: all control planes/m;
const TEST_TIMEOUT_MS = 3_600_000;

let machine: PhysicalMachine;
let before: readonly string[];
const hashDisks = () => Promise.all(["PHOTOS", "STICK", "SYSTEM"].map((serial) => machine.hash(serial)));

function useMachine(name: string): void {
  beforeAll(async () => {
    machine = await PhysicalMachine.prepare(name);
    await machine.boot();
    before = await hashDisks();
  });
  afterEach(async ({ task }) => {
    if (task.result?.state !== "fail") return;
    process.stderr.write((await readFile(join(machine.folder, "console.log"), "utf8")).slice(-8_000));
  });
  afterAll(() => machine.remove());
  stopAfterFailure();
}

const talosctl = (...args: readonly string[]) => machine.lab.talosctl("-n", ADDRESS, ...args);

const planInLab = async () => Object.values(await machine.lab.try("plan")).join("\n");

async function expectWorker(talos: string): Promise<void> {
  await waitForStatus(machine.lab, ({ healthy }) => healthy, "healthy");
  expect(await systemsOf(machine.lab)).toEqual(Array(2).fill(`Talos (${talos}), ${versions.kubernetes}`));
  const commandLine = await talosctl("read", "/proc/cmdline");
  expect(commandLine).toMatch(/talos\.platform=metal .*castle\.test=1/);
  expect(commandLine).not.toContain(ADDRESS);
  expect((await hashDisks()).slice(0, 2)).toEqual(before.slice(0, 2));
}
describe.skipIf(!canRunLab)("a physical worker", { timeout: TEST_TIMEOUT_MS }, () => {
  useMachine("t-anvil");

  it("is installed with the metal platform, and joins", async () => {
    await expect.poll(planInLab, { ...SLOWLY, interval: 10_000 }).toContain("would install Talos on anvil");
    await machine.lab.run("up", "--yes", "--timeout=1200");
    await expectWorker(versions.talos);
  });

  it("is upgraded to the next patch release by its installer", async () => {
    await machine.serveInstaller(await buildNextImager(machine.lab), nextPatch.talos);
    const patch = await prepareNextPatch(machine.lab);
    await patch.upgrade({ talos: nextPatch.talos }, (run) => ({ ...run, timeout: SLOWLY.timeout }));
    await expectWorker(nextPatch.talos);
  });

  it("returns from a reset on the address in META, with its other disks untouched", async () => {
    // A lab refuses a release that it has no parts for. A reset installs none.
    const spec = join(machine.lab.folder, "castle.yaml");
    await writeFile(spec, (await readFile(spec, "utf8")).replace(nextPatch.talos, versions.talos));
    await machine.lab.run("reset", "--yes", "--timeout=1200");
    expect(await machine.readInMaintenance("version")).toContain(nextPatch.talos);
    expect(await machine.readInMaintenance("get", "addressspecs", "--namespace=network-config")).toMatch(
      new RegExp(`platform/en\\w+/${ADDRESS}/24`),
    );
    expect((await hashDisks()).slice(0, 2)).toEqual(before.slice(0, 2));
  });
});

const plan = async () => (await machine.castle(["plan", "--install-tools"])).output;

const up = async (...flags: readonly string[]) => {
  const { output } = await machine.castle(["up", "--timeout=600", ...flags], ETCD_RUNS);
  expect(output).toMatch(ETCD_RUNS);
  return output;
};

describe.skipIf(!canRunLab)("a machine with two disks that no hypervisor manages", () => {
  useMachine("t-metal");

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
    expect(await up("--yes")).toContain("✓ anvil: Talos installed");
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
    expect(await up()).not.toContain("Talos installed");
    expect(await machine.talosctl("get", "meta", "0x0a", "-o", "yaml")).toContain(`${ADDRESS}/24`);
    expect((await hashDisks()).slice(0, 2)).toEqual(before.slice(0, 2));
  });

  it("restarts itself for a change of its configuration", async () => {
    const readBoot = () => machine.talosctl("read", "/proc/sys/kernel/random/boot_id");
    const boot = await readBoot();
    await machine.spec(SELECTED, [{ machine: { env: { CASTLE_TEST: "1" } } }]);
    expect(await up()).toMatch(/✓ anvil: machine\.env.* with a restart/);
    expect(await readBoot()).not.toBe(boot);
  });

  it("returns from a reset on a bond, with its MTU", async () => {
    const bond = {
      interface: "bond0",
      bond: { mode: "active-backup", miimon: 100, deviceSelectors: [{ permanentAddr: MAC }] },
      mtu: 1400,
      addresses: [`${ADDRESS}/24`],
    };
    const file = join(machine.folder, "bond.yaml");
    const active = await machine.castle([
      "talosctl",
      "--",
      "-n",
      ADDRESS,
      "get",
      "machineconfig",
      "v1alpha1",
      "-o",
      "jsonpath={.spec}",
    ]);
    const documents = splitDocuments(active.stdout).map((one) =>
      "kind" in one ? one : setAt(one, "machine.network.interfaces", [bond]),
    );
    await writeFile(file, joinDocuments(documents).reveal());
    await machine.talosctl("meta", "delete", "0x0a");
    expect(await machine.talosctl("apply-config", "--mode=no-reboot", "-f", file)).toContain("Applied");
    await expect.poll(() => machine.talosctl("get", "addresses"), SLOWLY).toContain(`bond0/${ADDRESS}/24`);

    expect((await machine.castle(["reset", "--yes", "--timeout=600"])).output).toContain("anvil wiped");
    expect(await machine.readInMaintenance("get", "addresses")).toContain(`bond0/${ADDRESS}/24`);
    expect(await machine.readInMaintenance("get", "link", "bond0", "-o", "yaml")).toMatch(
      /mtu: 1400.*mode: active-backup/s,
    );
  });
});
