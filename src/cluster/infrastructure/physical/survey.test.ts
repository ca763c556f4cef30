import { describe, expect, it } from "vitest";
import { CARD, FakeMachine, fakePhysicalWorkers } from "../../../../test/fixtures/talos/physical-machine.ts";
import type { CastleNode } from "../../../spec/castle.ts";
import type { DiskSelector } from "../../../spec/metal.ts";
import { planPhysical } from "./installer.ts";
import { planInstallation, surveyMachine } from "./survey.ts";

const open = fakePhysicalWorkers();
const NVME = "/dev/disk/by-id/nvme-eui.0025";
const ADOPTED = { contract: "v1.12", platform: "metal", patches: [] };

async function plan(change: Partial<CastleNode>, prepare?: (machine: FakeMachine) => void) {
  const { run, node, machine } = await open(change);
  prepare?.(machine);
  return planInstallation(node, await surveyMachine(run, node));
}

describe("the installation on a physical machine", () => {
  it.each<[DiskSelector, string]>([
    ["/dev/nvme0n1", NVME],
    [NVME, NVME],
    [{ serial: "0042" }, "/dev/sda"],
    [{ wwid: "eui.0025" }, NVME],
    [{ model: "Samsung SSD 870" }, "/dev/sda"],
    [{ model: "*SSD*80" }, NVME],
    [{ size: "512GB" }, NVME],
    [{ size: "477GiB" }, NVME],
    [{ size: ">= 1TB" }, "/dev/sda"],
    [{ size: "<= 1TB" }, NVME],
    [{ model: "Samsung*", size: "4TB" }, "/dev/sda"],
  ])("selects with %j the disk %s", async (disk, path) => {
    expect(await plan({ metal: { disk } })).toMatchObject({ disk: path, mac: CARD, runsInstaller: true });
  });

  it.each<[DiskSelector | undefined, string]>([
    [undefined, "selects no disk"],
    ["/dev/sdz", "matches no disk"],
    ["/dev/loop0", "matches no disk"],
    [{ model: "Samsung" }, "matches no disk"],
    [{ serial: "S64D", size: "4TB" }, "matches no disk"],
    [{ model: "Samsung*" }, "matches 2 disks"],
    ["/dev/sdb", "matches only a boot medium"],
  ])("is refused for %j, which %s, with the list of disks", async (disk, reason) => {
    const message = new RegExp(
      `${reason}\\. Its disks:\\n  /dev/nvme0n1 .*\\n  /dev/sda .*\\n  /dev/sdb .*boot medium$`,
    );
    await expect(plan({ metal: { disk } })).rejects.toMatchObject({
      code: "infra/install-refused",
      message: expect.stringMatching(message),
    });
  });

  it("names what it erases, without the control characters of a label", async () => {
    expect((await plan({ metal: { disk: "/dev/sda" } })).question).toBe(
      'install Talos on anvil (192.168.1.214) and erase /dev/sda (4TB, sata, model "Samsung SSD 870", serial "0042"), which has photos?[2J (ext4, 4TB)',
    );
  });

  it("needs no agreement for a disk that a reset has left", async () => {
    expect(await plan({}, (machine) => machine.markInstalled())).toMatchObject({
      runsInstaller: false,
      question: undefined,
    });
  });

  it("needs agreement for an installed Talos with the data of an earlier cluster", async () => {
    const { question } = await plan({}, (machine) => {
      machine.markInstalled();
      const partition = { parent: "nvme0n1", name: "xfs", partition_label: "EPHEMERAL", size: 5e11 };
      machine.resources["DiscoveredVolumes"] = {
        ...machine.resources["DiscoveredVolumes"],
        nvme0n1p6: partition,
      };
    });
    expect(question).toMatch(/^run anvil .* EPHEMERAL \(xfs, 500GB\)$/);
  });

  it("is refused while Talos is on another disk, unless the machine is adopted", async () => {
    const metal = { disk: "/dev/sda" };
    await expect(plan({ metal }, (machine) => machine.markInstalled())).rejects.toThrow(
      "installed on /dev/nvme0n1 and would stay there",
    );
    expect(await plan({ metal, adopted: ADOPTED }, (machine) => machine.markInstalled())).toMatchObject({
      disk: NVME,
      runsInstaller: false,
    });
  });

  it("asks before an adopted machine gets a new installation", async () => {
    expect(await plan({ adopted: ADOPTED })).toMatchObject({
      disk: NVME,
      question: expect.stringContaining("Windows"),
    });
  });

  it.each<[Partial<CastleNode>, string]>([
    [{ mac: "AA:BB:CC:00:00:09" }, "the card with that address is AA:BB:CC:00:00:01"],
    [{ secureBoot: true }, "requires secure boot"],
  ])("is refused on another machine than %j describes", async (change, reason) => {
    await expect(plan(change)).rejects.toThrow(reason);
  });
});

describe("the plan for physical machines", () => {
  it("lists the disks of a machine in maintenance mode, and the ISO of one that does not respond", async () => {
    const { run } = await open({ metal: { disk: "/dev/nvme0n1", architecture: "arm64" } });
    const { machines, faults } = await planPhysical(run);
    expect(faults).toEqual([]);
    expect(machines.notes).toEqual(
      [
        /fortress-cp-1 .* does not respond; .*\/metal-amd64\.iso/,
        /^anvil has \/dev\/nvme0n1 .*Windows/,
        /^anvil has \/dev\/sda/,
        /^anvil has \/dev\/sdb/,
        /^castle up would install Talos on anvil .* erase \/dev\/nvme0n1/,
        /^anvil is an amd64 machine/,
        /^the physical machine fortress-w-2/,
      ].map((pattern) => expect.stringMatching(pattern)),
    );
  });
});
