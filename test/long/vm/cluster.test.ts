import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { versions } from "../../../src/support/versions.ts";
import { CastleCommand } from "../../e2e/castle-command.ts";
import { systemsOf, waitForStatus } from "../../e2e/cluster.ts";
import { nextPatch, prepareNextPatch } from "../../e2e/next-patch.ts";
import { stopAfterFailure } from "../../e2e/one-castle.ts";
import { testTeardown } from "../../e2e/test-teardown.ts";
import { createClaim, runOnVolume } from "../../e2e/volumes/small-volume.ts";
import { canRunLab } from "../../fixtures/parts.ts";
import { buildNextImage } from "./next-image.ts";
import { SYSTEM_DISK_LINK } from "../../../src/spec/identity.ts";

const WORKER = "192.168.1.212";
const TEST_TIMEOUT_MS = 3_600_000;

describe.skipIf(!canRunLab).each([
  { firmware: "secure boot", key: "tpm" },
  { firmware: "BIOS", key: "static" },
])("a cluster whose worker is a virtual machine with $firmware", { timeout: TEST_TIMEOUT_MS }, ({ key }) => {
  let castle: CastleCommand;
  let patch: Awaited<ReturnType<typeof prepareNextPatch>>;

  async function expectWorker(talos: string): Promise<void> {
    await waitForStatus(castle, ({ healthy }) => healthy, "healthy");
    expect(await systemsOf(castle)).toEqual(Array(2).fill(`Talos (${talos}), ${versions.kubernetes}`));
    expect(await castle.talosctl("-n", WORKER, "read", "/proc/cmdline")).toContain("castle.test=1");
    expect(await runOnVolume(castle, "cat file")).toBe("kept");
  }

  beforeAll(async () => {
    castle = await CastleCommand.prepare(`t-vm-${key}`);
    await castle.spec(`nodes:
  controlPlanes: { count: 1 }
  workers: { count: 1, from: ${WORKER}, driver: qemu }
storage: { size: 2GiB }
backup: off
disks: { encryption: { key: ${key}, state: ${key === "tpm"} } }
talos: { kernelArgs: [castle.test=1] }
`);
  });
  afterAll(() => castle.remove());

  stopAfterFailure();

  it("becomes healthy, and a pod on the virtual machine writes to a volume", async () => {
    await castle.run("up", "--install-tools");
    await createClaim(castle);
    expect(await runOnVolume(castle, "echo kept >file; grep ' /data ' /proc/mounts")).toMatch(
      /^\/dev\/.* xfs /,
    );
    await expectWorker(versions.talos);
  });

  it("takes the install settings without a restart if it has those of 4bc0a5a5", async () => {
    const talosctl = (...args: string[]) => castle.talosctl("-n", WORKER, ...args);
    const readBoot = () => talosctl("read", "/proc/sys/kernel/random/boot_id");
    const boot = await readBoot();
    const released = "{ machine: { install: { disk: /dev/sda, grubUseUKICmdline: false } } }";
    await talosctl("patch", "machineconfig", "--mode=no-reboot", `--patch=${released}`);
    await castle.run("up");
    // Not recorded with castle's other output, because it has secrets.
    const read = ["get", "machineconfig", "v1alpha1", "-o", "jsonpath={.spec}"];
    const { stdout: config } = await castle.start("talosctl", "--", "-n", WORKER, ...read);
    expect(config.match(/(?:disk: \/dev|grubUseUKICmdline).*/g)).toEqual([
      `disk: ${SYSTEM_DISK_LINK}`,
      "grubUseUKICmdline: true",
    ]);
    expect(await readBoot()).toBe(boot);
  });

  it("is upgraded to the next patch release by its installer", async () => {
    patch = await prepareNextPatch(castle);
    await patch.upgrade({ talos: nextPatch.talos }, await buildNextImage(castle));
    await expectWorker(nextPatch.talos);
  });

  it("returns to the earlier release with --undo", async () => {
    await patch.undo();
    await expectWorker(versions.talos);
  });

  testTeardown(() => castle);
});
