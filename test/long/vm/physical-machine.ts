import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import { mkdir, truncate, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { execa } from "execa";
import { stringify } from "yaml";
import { provideProgram } from "../../../src/cluster/tools/parts.ts";
import { enterNamespace } from "../../../src/lab/lan/namespace.ts";
import { hasKvm } from "../../../src/lab/machine/qemu/host.ts";
import { lanNamespace } from "../../../src/lab/namespaces.ts";
import { buildVmImage } from "../../../src/parts/vm-imager.ts";
import { INSTALLER_FOLDER } from "../../../src/parts/vm-images.ts";
import { sha256 } from "../../../src/support/sha256.ts";
import { installerRepository } from "../../../src/clients/talos/schematic.ts";
import { versions } from "../../../src/support/versions.ts";
import { loadContext } from "../../e2e/next-patch.ts";
import { CastleCommand } from "../../e2e/castle-command.ts";
import { buildParts } from "../../fixtures/build-parts.ts";
import { proxmoxPartsStore } from "../../fixtures/parts.ts";
import { run } from "../../../src/support/run.ts";

export const ADDRESS = "192.168.1.40";
export const MAC = "52:54:00:12:34:56";
const GATEWAY = "192.168.1.1";
/** Only the boot medium has it. The installed system has its address from its configuration or from META. */
const ADDRESS_ARG = `ip=${ADDRESS}::${GATEWAY}:255.255.255.0::enx${MAC.replaceAll(":", "")}:off:${GATEWAY}::${GATEWAY}`;
/** Only the installed system has them. */
const KERNEL_ARGS = ["castle.test=1"];
export const SELECTED = { model: "Arch*", size: ">= 10GB" };
const MIB = 1024 ** 2;

/** By their serial numbers, in the order of the machine's bus. */
const DISK_BYTES = { PHOTOS: 256 * MIB, SYSTEM: 12_288 * MIB };

/**
 * A QEMU process that no hypervisor knows, booted from memory as from an ISO. A lab provides the registry, and a network
 * that has no route out.
 */
export class PhysicalMachine {
  /** In its castle.yaml, the machine is the worker of a container. */
  readonly lab: CastleCommand;
  /** Has the castle.yaml in which the machine is the only node. */
  readonly folder: string;
  #qemu: (PromiseLike<unknown> & { kill: (signal: "SIGKILL") => unknown }) | undefined;

  private constructor(lab: CastleCommand) {
    this.lab = lab;
    this.folder = join(lab.folder, "metal");
  }

  static async prepare(name: string): Promise<PhysicalMachine> {
    return new PhysicalMachine(await CastleCommand.prepare(name));
  }

  async boot(): Promise<void> {
    const { name, folder } = this.lab;
    await mkdir(this.folder);
    const nodes = {
      controlPlanes: { count: 1, workloads: true },
      workers: { names: ["anvil"], addresses: [ADDRESS], metal: { disk: SELECTED } },
    };
    const hypervisor = { lab: { name, internet: false } };
    const spec = { castle: name, hypervisor, nodes, talos: { kernelArgs: KERNEL_ARGS } };
    await writeFile(join(folder, "castle.yaml"), stringify(spec));
    await buildParts(proxmoxPartsStore, ["vm-imager"]);
    const imager = await proxmoxPartsStore.resolve("vm-imager");
    await this.lab.run("lab", "up", "--install-tools");
    await this.#createDisks();
    await run("ip", ["-n", lanNamespace(name), "-batch", "-"], {
      input: "tuntap add metal0 mode tap\nlink set metal0 master vmbr0 up\n",
    });
    this.#qemu = this.#start("qemu-system-x86_64", await this.#listArguments(join(imager, "assets")));
    await this.serveInstaller(imager, versions.talos);
  }

  /** Builds the installer of the metal platform, and gives it its name at the Image Factory. */
  async serveInstaller(imager: string, version: string): Promise<void> {
    const folder = join(this.folder, version);
    await mkdir(folder);
    const image = { kernelArgs: KERNEL_ARGS, secureBoot: false, platform: "metal" } as const;
    await buildVmImage(image, { version, imager, keys: undefined, folder });
    const { castle } = await loadContext(this.lab);
    // Without a lab, castle.yaml has the empty schematic, because castle would register any other with the factory.
    const images = [KERNEL_ARGS, []].map((kernelArgs) => ({
      repository: installerRepository(
        { ...castle, talos: { ...castle.talos, kernelArgs } },
        { extensions: [], metal: {} },
      ),
      tag: version,
      layout: join(folder, INSTALLER_FOLDER),
    }));
    await (await this.lab.lab()).control.call("images", { images });
  }

  async #createDisks(): Promise<void> {
    const at = (name: string) => join(this.folder, name);
    for (const [serial, bytes] of Object.entries(DISK_BYTES)) {
      await writeFile(at(serial), "");
      await truncate(at(serial), bytes);
      await run("mkfs.ext4", ["-q", "-L", `old-${serial.toLowerCase()}`, at(serial)]);
    }
    await mkdir(at("empty"));
    await run("genisoimage", ["-quiet", "-V", "INSTALLER", "-o", at("STICK"), at("empty")]);
  }

  async #listArguments(assets: string): Promise<readonly string[]> {
    const kernelArgs = [
      "talos.platform=metal console=ttyS0 talos.dashboard.disabled=1 oops=panic panic=-1 lsm=yama slab_nomerge pti=on nopti mitigations=off",
      "printk.devkmsg=on init_on_alloc=0 no_timer_check tsc=reliable nosoftlockup cryptomgr.notests",
      ADDRESS_ARG,
    ];
    return [
      [
        "-nodefaults",
        "-no-user-config",
        "-display",
        "none",
        "-serial",
        "file:console.log",
        "-m",
        "3072",
        "-smp",
        "2",
      ],
      [
        "-accel",
        (await hasKvm()) ? "kvm" : "tcg,tb-size=1024",
        "-cpu",
        "qemu64,+popcnt,+pni,+sse4.1,+sse4.2,+ssse3,+aes",
      ],
      ["-uuid", "8d0c4f0e-5b1a-4c57-9a43-0c6f1e2d3b4a"],
      [
        "-kernel",
        join(assets, "vmlinuz"),
        "-initrd",
        join(assets, "initramfs.xz"),
        "-append",
        kernelArgs.join(" "),
      ],
      ["-device", "virtio-scsi-pci"],
      ...[...Object.keys(DISK_BYTES), "STICK"].map((serial) => [
        "-drive",
        `if=none,id=${serial},format=raw,discard=on,detect-zeroes=unmap,file=${serial}`,
        "-device",
        `scsi-hd,drive=${serial},serial=${serial},product=${serial === "STICK" ? "Stick" : "Archive"},wwn=0x5000${sha256(serial).slice(0, 12)}`,
      ]),
      ["-netdev", "tap,id=net0,ifname=metal0,script=no,downscript=no"],
      ["-device", `virtio-net-pci,netdev=net0,mac=${MAC},romfile=`],
    ].flat();
  }

  #start(program: string, args: readonly string[]) {
    const [enter, ...flags] = enterNamespace(lanNamespace(this.lab.name));
    const options = { cwd: this.folder, env: this.lab.environment, stdin: "ignore", reject: false } as const;
    return execa(enter, [...flags, program, ...args], options);
  }

  async spec(disk: unknown, patches: readonly unknown[] = []): Promise<void> {
    const machine = {
      // Talos gives up on an image that the registry lacks, which leaves the processor to the tests.
      kubelet: { image: "registry.lan/missing/kubelet:v1.37.3" },
      registries: { mirrors: { "*": { endpoints: [`http://${GATEWAY}:5000`], skipFallback: true } } },
    };
    const spec = {
      castle: "shelf",
      hypervisor: "none",
      network: { cidr: "192.168.1.0/24", gateway: GATEWAY, ntp: [GATEWAY] },
      nodes: { controlPlanes: { names: ["anvil"], addresses: [ADDRESS], workloads: true, metal: { disk } } },
      talos: { discovery: "off", patches: [{ machine }, ...patches] },
    };
    await writeFile(join(this.folder, "castle.yaml"), stringify(spec));
  }

  /** Runs castle in the lab's network, without a terminal. @param until interrupts it at this line of its progress */
  async castle(args: readonly string[], until?: RegExp) {
    const command = this.#start(process.execPath, [
      join(import.meta.dirname, "../../../bin/castle.js"),
      ...args,
    ]);
    let progress = "";
    command.stderr.on("data", (chunk: Buffer) => {
      const wasReached = until?.test(progress);
      progress += chunk.toString();
      if (wasReached === false && until?.test(progress)) command.kill("SIGINT");
    });
    const { exitCode, stdout } = await command;
    return { exitCode, stdout, output: `${stdout}\n${progress}` };
  }

  async talosctl(...args: readonly string[]): Promise<string> {
    return (await this.castle(["talosctl", "--", "-n", ADDRESS, ...args])).output;
  }

  /** Runs talosctl without credentials. */
  async readInMaintenance(...args: readonly string[]): Promise<string> {
    const talosctl = await provideProgram(await loadContext(this.lab), "talosctl");
    const { stdout, stderr } = await this.#start(talosctl, [...args, "--insecure", "-n", ADDRESS]);
    return stdout + stderr;
  }

  /** The SHA-256 of the beginning of a disk, which is all of the two small ones. */
  async hash(serial: string): Promise<string> {
    const hash = createHash("sha256");
    for await (const chunk of createReadStream(join(this.folder, serial), { end: DISK_BYTES.PHOTOS }))
      hash.update(chunk);
    return hash.digest("hex");
  }

  async remove(): Promise<void> {
    this.#qemu?.kill("SIGKILL");
    await this.#qemu;
    await this.lab.remove();
  }
}
