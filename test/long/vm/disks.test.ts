import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { SYSTEM_DISK_LINK } from "../../../src/spec/identity.ts";
import { killUp } from "../../e2e/killed-up.ts";
import { stopAfterFailure } from "../../e2e/one-castle.ts";
import { canRunLab } from "../../fixtures/parts.ts";
import { ADDRESS, BareVm, SLOWLY } from "./bare-vm.ts";

const FILE = "/var/mnt/castle/photo";
const GIB = 1024 ** 3;
const VOLUMES = ["STATE", "EPHEMERAL", "ETCD", "u-castle"];
const FIRST_DISK = "/dev/disk/by-id/scsi-0QEMU_QEMU_HARDDISK_castle-data-1";
const DEVICES = "disks: [{ size: 2GiB }], nics: [{ bridge: vmbr1, addresses: [10.9.0.11/24] }]";

const selectEtcdDisk = (match: string) =>
  `{ apiVersion: v1alpha1, kind: VolumeConfig, name: ETCD, provisioning: { diskSelector: { match: "${match}" }, minSize: 1GiB } }`;

const describeVm = (disk: string, storage: string) => ({
  encryption: "key: nodeID, state: true",
  pool: `disk: ${disk}, ${DEVICES}`,
  storage,
  patches: [
    selectEtcdDisk(`'${FIRST_DISK}' in disk.symlinks`),
    "{ machine: { install: { disk: /dev/sda } } }",
  ],
});

describe.skipIf(!canRunLab)("a virtual machine with BIOS", () => {
  let vm: BareVm;
  const expectFile = () => expect.poll(() => vm.read(FILE), SLOWLY).toBe("kept");

  beforeAll(async () => {
    vm = await BareVm.prepare("t-vm");
    await vm.spec(describeVm("12GiB", "2GiB"));
  });
  afterAll(() => vm.castle.remove());

  stopAfterFailure();

  it("boots, and castle reports how it runs", async () => {
    expect(await vm.start()).toMatch(/Virtual machines in QEMU .*(emulated|with KVM)/);
    expect(await vm.castle.run("lab", "status")).toMatch(/running .* qemu \((KVM|emulated)\)/);
    expect(await vm.castle.run("lab", "logs", vm.node)).toContain("] Linux version ");
    // Talos sets kernel.panic only after it has started. Debian's kernel would hang after an earlier panic.
    expect(await vm.read("/proc/cmdline")).toContain(" panic=-1 ");
  });

  it("reads its address from cloud-init, and has a second card", async () => {
    const specs = Object.values(await vm.get("addressspecs", "--namespace=network-config"));
    expect(specs.filter(({ layer }) => layer === "platform")).toMatchObject([{ address: `${ADDRESS}/24` }]);
    expect(Object.keys(await vm.get("addresses"))).toContain("eth1/10.9.0.11/24");
  });

  it("encrypts its system volumes, the dedicated one for etcd, and the data disk", async () => {
    const volumes = await vm.get("volumestatuses");
    const isEncrypted = (name: string) =>
      volumes[name].phase === "ready" && volumes[name].encryptionProvider === "luks2";
    expect(VOLUMES.filter(isEncrypted)).toEqual(VOLUMES);
  });

  it("installs on its system disk, whatever a patch names", async () => {
    const [system] = Object.values(await vm.get("systemdisk"));
    expect((await vm.get("disks"))[system.diskID].symlinks).toContain(SYSTEM_DISK_LINK);
    expect((await vm.readConfig()).machine.install.disk).toBe(SYSTEM_DISK_LINK);
  });

  it("mounts the data disk for containers", async () => {
    await vm.write(FILE, "kept");
    expect(await vm.read(FILE)).toBe("kept");
  });

  it("keeps a file on the data disk through reset", async () => {
    await vm.write("/var/scratch", "wiped");
    await vm.castle.run("reset", "--yes");
    await vm.start();
    await expectFile();
    expect(await vm.read("/var/scratch")).toContain("no such file");
  });

  it("keeps it through down and up", async () => {
    await vm.castle.run("down", "--yes");
    expect((await vm.castle.findLeftovers()).filter(({ kind }) => kind !== "state")).toEqual([]);
    await vm.start();
    await expectFile();
  });

  it("grows the file systems of both disks", async () => {
    const readSizes = async () => {
      const lines = (await vm.talosctl("mounts")).split("\n").map((line) => line.trim().split(/\s+/));
      return ["/var", "/var/mnt/castle"].map(
        (path) => (Number(lines.find((fields) => fields.at(-1) === path)?.[2]) * 1e9) / GIB,
      );
    };
    const before = await readSizes();
    await vm.spec(describeVm("14GiB", "3GiB"));
    await vm.start();
    await expectFile();
    expect((await readSizes()).map((size, index) => Math.round(size - (before[index] ?? 0)))).toEqual([2, 1]);
  });

  it("keeps its kernel arguments when the installer runs", async () => {
    expect(await vm.read("/proc/cmdline")).toMatch(/\/A\/vmlinuz .*castle\.test=1/);
    await vm.reinstall();
    expect(await vm.read("/proc/cmdline")).toMatch(/\/B\/vmlinuz .*castle\.test=1/);
  });

  it("rolls back to the other boot slot", async () => {
    await vm.restartBy(() => vm.talosctl("rollback"));
    // Only GRUB names the slot, and the rollback bypasses it with kexec.
    await vm.powerCycle("off");
    expect(await vm.read("/proc/cmdline")).toMatch(/\/A\/vmlinuz .*castle\.test=1/);
    await expectFile();
  });

  it("names a volume that finds no disk while etcd waits for it, and talosctl reaches the node", async () => {
    await vm.castle.run("down", "--yes");
    await vm.spec({ ...describeVm("14GiB", "3GiB"), patches: [selectEtcdDisk("disk.model == 'absent'")] });
    const { lines } = await killUp(vm.castle, { after: /volume ETCD/, delay: 0, signal: "SIGINT" });
    expect(lines.join("\n")).toContain(`${vm.node}: volume ETCD: no disks matched`);
    expect((await vm.get("volumestatuses"))["ETCD"].phase).toBe("failed");
  });

  it("is deleted after a reset without a warning, and leaves nothing", async () => {
    await vm.castle.run("reset", "--yes");
    const { exitCode, stderr } = await vm.castle.try("down", "--yes");
    expect(stderr).toContain("not needed: it has no configuration");
    expect(stderr).not.toContain("do not trust each other");
    expect(exitCode).toBe(0);
    await vm.castle.run("lab", "down", "--yes", "--delete-volumes");
    expect(await vm.castle.findLeftovers()).toEqual([]);
  });
});
