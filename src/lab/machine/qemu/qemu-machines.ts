import { once } from "node:events";
import { existsSync } from "node:fs";
import { copyFile, mkdir, readdir, readFile, rm, stat, truncate, writeFile } from "node:fs/promises";
import { connect } from "node:net";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { exists } from "../../../support/exists.ts";
import { poll, tryPoll } from "../../../support/poll.ts";
import { run } from "../../../support/run.ts";
import { KeyedQueue } from "../../hypervisor/inventory/keyed-queue.ts";
import { enterNamespace } from "../../lan/namespace.ts";
import { lanNamespace } from "../../namespaces.ts";
import { createCgroup, killCgroupProcesses, removeCgroup, weighSharedCgroup } from "../cgroup.ts";
import { hasBeenReady, openConsole, rotateConsole } from "../console.ts";
import { assertDiskFormat, createOnce } from "../data-disk.ts";
import type {
  Exit,
  MachineConfig,
  MachineDriver,
  PowerState,
  VirtualDisk,
  VirtualHardware,
} from "../machine.ts";
import { type LabLocation, machineNames, runFolder, SHARED_CGROUP } from "../names.ts";
import { connectTaps, setCables, unplug } from "../network.ts";
import { type MachineUsage, readUsage } from "../usage.ts";
import { writeCloudInitDrive } from "./cloud-init.ts";
import { buildArguments } from "./command-line.ts";
import { hasKvm } from "./host.ts";
import { findFirmware } from "../../../parts/firmware.ts";

const WATCH_INTERVAL_MS = 1_000;
const KILL_TIMEOUT_MS = 30_000;
const MONITOR_TIMEOUT_MS = 10_000;
/** In the boot folder. The path is relative, because that of a socket has at most 107 bytes. */
const TPM_SOCKET = "tpm.sock";
/** Arguments: the files cgroup.procs, `--`, and the command. */
const ENTER_CGROUP = 'while [ "$1" != -- ]; do echo $$ >"$1" || exit; shift; done; shift; exec "$@"';

/**
 * A lab's machines as QEMU processes on its LAN. They are independent of the daemon. A guest restarts, wipes and upgrades
 * itself inside its process, so the only exit is a power-off.
 */
export class QemuMachines implements MachineDriver {
  readonly #location: LabLocation;
  readonly #queue = new KeyedQueue();
  readonly #listeners: ((vmid: number, exit: Exit) => void)[] = [];
  readonly #watch = setInterval(() => void this.#checkAll(), WATCH_INTERVAL_MS).unref();

  constructor(location: LabLocation) {
    this.#location = location;
  }

  /** Stops watching. The machines keep running. */
  close(): void {
    clearInterval(this.#watch);
  }

  /** Whether this driver has ever started the machine. */
  has(vmid: number): boolean {
    return existsSync(this.#locate(vmid).marker);
  }

  onExit(listener: (vmid: number, exit: Exit) => void): void {
    this.#listeners.push(listener);
  }

  async create(vmid: number): Promise<void> {
    await mkdir(this.#locate(vmid).home, { recursive: true, mode: 0o700 });
  }

  /** @throws CastleError machine/no-image, machine/no-firmware, machine/disk-format, machine/no-lan, command/… */
  start(config: MachineConfig): Promise<void> {
    const { vmid, hardware } = config;
    if (hardware === undefined) throw new Error(`machine ${vmid} is a container`);
    return this.#queue.run(vmid, async () => {
      if (await this.#isRunning(vmid)) return;
      await this.#clear(vmid);
      try {
        await this.#launch(config, hardware);
      } catch (error) {
        await this.#clear(vmid);
        throw error;
      }
    });
  }

  powerOff(vmid: number): Promise<void> {
    return this.#queue.run(vmid, () => this.#clear(vmid));
  }

  /** @throws CastleError machine/shutdown-timed-out */
  shutdown(vmid: number, timeout: number, force: boolean): Promise<void> {
    return this.#queue.run(vmid, async () => {
      const { monitor, console } = this.#locate(vmid);
      const isOff = async () => ((await this.#isRunning(vmid)) ? undefined : true);
      // A guest may power itself off first.
      if (!(await isOff())) await pressPowerButton(monitor).catch(() => undefined);
      if ((await tryPoll(isOff, { interval: 200, timeout })) === undefined && !force) {
        throw new CastleError("machine/shutdown-timed-out", {
          message: `Machine ${vmid} of lab ${this.#location.lab} did not shut down within ${timeout} ms`,
          hint: `Read its console: ${console}; or power it off: castle lab power off NODE`,
        });
      }
      await this.#clear(vmid);
    });
  }

  setLink(vmid: number, up: boolean): Promise<void> {
    return this.#queue.run(vmid, () => setCables(this.#location.lab, vmid, up));
  }

  destroy(vmid: number): Promise<void> {
    return this.#queue.run(vmid, async () => {
      await this.#clear(vmid);
      await rm(this.#locate(vmid).home, { recursive: true, force: true });
    });
  }

  wipe(vmid: number): Promise<void> {
    return Promise.reject(new Error(`machine ${vmid} is a virtual machine, which wipes its own disks`));
  }

  async state(vmid: number): Promise<PowerState> {
    if (await this.#isRunning(vmid)) return "running";
    // After any open call, which may be a start.
    return this.#queue.run(vmid, async () => {
      if (await this.#isRunning(vmid)) return "running";
      if (!(await exists(this.#locate(vmid).run))) return "stopped";
      await this.#clear(vmid);
      for (const listener of this.#listeners) listener(vmid, { kind: "shut-down" });
      return "stopped";
    });
  }

  hasBeenReady(vmid: number): Promise<boolean> {
    return hasBeenReady(this.#locate(vmid).console);
  }

  usage(vmid: number): Promise<MachineUsage> {
    return readUsage(this.#locate(vmid).cgroup);
  }

  /** `run` exists from a start until its exit has been handled, and a restart of the host removes it. */
  #locate(vmid: number) {
    const names = machineNames(this.#location, vmid);
    const folder = join(runFolder(this.#location.lab), "qemu", String(vmid));
    return {
      ...names,
      marker: join(names.home, "qemu"),
      run: folder,
      pid: join(folder, "pid"),
      monitor: join(folder, "qmp"),
      cloudInit: join(names.boot, "cidata.iso"),
    };
  }

  async #launch(config: MachineConfig, hardware: VirtualHardware): Promise<void> {
    const { lab } = this.#location;
    const names = this.#locate(config.vmid);
    const { machine, efiDisk, tpm, disks, cloudInitSlot } = hardware;
    await mkdir(names.boot, { recursive: true, mode: 0o700 });
    await writeFile(names.marker, "");
    for (const disk of disks) await prepareDisk(disk);
    const firmware = efiDisk === undefined ? undefined : await findFirmware(machine);
    if (firmware && efiDisk) await createOnce(efiDisk, (partial) => copyFile(firmware.variables, partial));
    if (cloudInitSlot !== undefined) await writeCloudInitDrive(config, names.cloudInit);
    await connectTaps(lab, config);
    await (await openConsole(names.console)).close();
    const groups = await createCgroup(names.cgroup);
    // Both programs return once they are ready, and continue in the background.
    const runInMachine = (program: string, args: readonly string[]) =>
      run(
        "sh",
        ["-c", ENTER_CGROUP, "sh", ...groups, "--", ...enterNamespace(lanNamespace(lab)), program, ...args],
        {
          cwd: names.boot,
          title: program,
        },
      );
    if (tpm !== undefined) {
      await mkdir(tpm, { recursive: true, mode: 0o700 });
      const channel = ["--ctrl", `type=unixio,path=${TPM_SOCKET}`];
      await runInMachine("swtpm", [
        "socket",
        "--tpm2",
        "--tpmstate",
        `dir=${tpm},mode=0600`,
        ...channel,
        "--terminate",
        "--daemon",
      ]);
    }
    const files = { ...names, tpmSocket: TPM_SOCKET, firmware: firmware?.code };
    await mkdir(names.run, { recursive: true, mode: 0o700 });
    await runInMachine(
      "qemu-system-x86_64",
      buildArguments(config, hardware, { files, hasKvm: await hasKvm() }),
    );
    await weighSharedCgroup(SHARED_CGROUP);
  }

  /** QEMU is recognized by its pid file among its arguments. */
  async #isRunning(vmid: number): Promise<boolean> {
    const { pid: file } = this.#locate(vmid);
    const pid = Number(await readFile(file, "utf8").catch(() => ""));
    return (await readFile(`/proc/${pid}/cmdline`, "utf8").catch(() => "")).split("\0").includes(file);
  }

  /** Cuts the power, and removes everything that a start created. @throws CastleError machine/will-not-die */
  async #clear(vmid: number): Promise<void> {
    const { lab } = this.#location;
    const { cgroup, boot, run: folder } = this.#locate(vmid);
    const kill = async () => {
      await killCgroupProcesses(cgroup);
      return (await removeCgroup(cgroup)) ? true : undefined;
    };
    const onTimeout = () =>
      new CastleError("machine/will-not-die", {
        message: `Processes of machine ${vmid} of lab ${lab} are still running after SIGKILL: cgroup ${cgroup}`,
        hint: "castle lab down --keep-disks",
      });
    await poll(kill, { interval: 20, timeout: KILL_TIMEOUT_MS, onTimeout });
    await unplug(lab, vmid);
    for (const path of [boot, folder]) await rm(path, { recursive: true, force: true });
  }

  /** An exit stays unhandled until there is a listener. */
  async #checkAll(): Promise<void> {
    if (this.#listeners.length === 0) return;
    const started = await readdir(dirname(this.#locate(0).run)).catch(() => []);
    await Promise.allSettled(
      started.map(Number).flatMap((vmid) => [this.state(vmid), rotateConsole(this.#locate(vmid).console)]),
    );
  }
}

/** QMP answers each command with a line that has `return` or `error`. Its other lines are events. */
async function pressPowerButton(monitor: string): Promise<void> {
  const socket = connect({ path: monitor, signal: AbortSignal.timeout(MONITOR_TIMEOUT_MS) });
  try {
    await once(socket, "connect");
    const commands = ["qmp_capabilities", "system_powerdown"];
    socket.write(commands.map((execute) => JSON.stringify({ execute })).join("\n"));
    let answers = 0;
    for await (const line of createInterface({ input: socket }))
      if (/^\{"(return|error)"/.test(line) && ++answers === commands.length) return;
  } finally {
    socket.destroy();
  }
}

const IMPORT_TIMEOUT_MS = 600_000;

/**
 * Creates the disk as a sparse file, empty or from its image, or grows it to its size.
 * @throws CastleError machine/no-image, machine/disk-format
 */
async function prepareDisk({ file, size, findImage }: VirtualDisk): Promise<void> {
  await createOnce(file, async (partial) => {
    if (findImage === undefined) return;
    const formats = ["-f", "qcow2", "-O", "raw"];
    await run("qemu-img", ["convert", ...formats, findImage(), partial], { timeout: IMPORT_TIMEOUT_MS });
  });
  await assertDiskFormat(file, "qemu");
  if ((await stat(file)).size < size) await truncate(file, size);
}
