import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { versions } from "../../../src/support/versions.ts";
import { CastleCommand } from "../../e2e/castle-command.ts";
import { waitForStatus } from "../../e2e/cluster.ts";
import { stopAfterFailure } from "../../e2e/one-castle.ts";
import { canRunLab } from "../../fixtures/parts.ts";
import { DATA_FILE, FIR, HandMadeVm, OLD_TALOS } from "./adopted-vm.ts";

const TIMEOUT_MS = 3_600_000;

let castle: CastleCommand;
let vm: HandMadeVm;

const read = (path: string) => vm.talosctl("read", path);
const readBoot = () => read("/proc/sys/kernel/random/boot_id");
const readSystemPartition = async () => (await vm.get("volumestatus", "EPHEMERAL"))[0].partitionUUID;

/** What neither an upgrade nor a new machine may change. */
async function readTraits() {
  const link = (await vm.get("addresses")).find(({ address }) => address === `${FIR.address}/24`)?.linkName;
  const routes = (await vm.get("routes")).filter(
    ({ outLinkName, table }) => outLinkName === link && table === "main",
  );
  return {
    link,
    routes: routes
      .map(({ dst, gateway, priority }) => `${dst || "default"} via ${gateway || "link"} ${priority}`)
      .sort(),
    platform: (await vm.get("platformmetadata"))[0].platform,
    // GRUB names the boot slot.
    kernelArgs: (await read("/proc/cmdline")).replace(/^BOOT_IMAGE=\S+ /, "").split(" "),
    dataDisk: (await vm.get("volumestatus", "u-photos"))[0].location,
    file: await read(DATA_FILE),
  };
}

describe.skipIf(!canRunLab)("a metal VM that was made without castle", { timeout: TIMEOUT_MS }, () => {
  let traits: Awaited<ReturnType<typeof readTraits>>;

  async function expectSameNode(): Promise<void> {
    await waitForStatus(castle, ({ healthy }) => healthy, "healthy");
    expect(await read("/etc/os-release")).toContain(versions.talos);
    expect(await readTraits()).toEqual(traits);
    expect(await castle.run("plan")).toContain("matches its configuration");
  }

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-heir");
    vm = new HandMadeVm(castle);
    await vm.create();
    traits = await readTraits();
  }, TIMEOUT_MS);
  afterAll(() => castle.remove());

  stopAfterFailure();

  it("has its own link name, route, kernel argument and data", async () => {
    expect(traits).toMatchObject({ link: "ens18", platform: "metal", dataDisk: "/dev/vdb1", file: "kept" });
    expect(traits.routes.join()).toMatch(/10.20.0.0\/16 via 192.168.1.2 .*default via 192.168.1.1 /);
    expect(traits.kernelArgs).toEqual(expect.arrayContaining(["talos.platform=metal", "home.room=attic"]));
    expect(await read("/etc/os-release")).toContain(OLD_TALOS);
  });

  it("is adopted without a restart or a new configuration", async () => {
    const readState = async () => [await readBoot(), await vm.talosctl("get", "machineconfig", "v1alpha1")];
    const before = await readState();
    const { endpoint } = (await castle.lab()).descriptor.api;
    const flags = ["--talosconfig", vm.cluster.talosconfig, "--endpoint", endpoint, "--install-tools"];
    expect(await castle.run("adopt", ...flags)).not.toMatch(/would (lack|differ)/);
    expect(await readState()).toEqual(before);
  });

  it("is the same after an upgrade", async () => {
    const partition = await readSystemPartition();
    await castle.run("upgrade", "--pinned", "--yes", "--no-verify");
    await expectSameNode();
    expect(await readSystemPartition()).toBe(partition);
  });

  it("is the same on a new machine, which needs no upgrade", async () => {
    const partition = await readSystemPartition();
    await castle.run("replace", FIR.name, "--yes");
    await expectSameNode();
    expect(await readSystemPartition()).not.toBe(partition);
    const boot = await readBoot();
    await castle.run("upgrade", "--pinned", "--yes", "--no-verify");
    expect(await readBoot()).toBe(boot);
  });
});
