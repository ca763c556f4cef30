import { exists } from "../../support/exists.ts";
import { existsSync } from "node:fs";
import { mkdir, readdir, rm, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { CastleError } from "../../support/errors/castle-error.ts";
import { poll, tryPoll } from "../../support/poll.ts";
import { isAlive, type ProcessIdentity, sendSignal } from "../../support/process-identity.ts";
import { KeyedQueue } from "../hypervisor/inventory/keyed-queue.ts";
import { rotateConsole, consoleSinceBoot, hasBeenReady } from "./console.ts";
import {
  readExitCode,
  killContainer,
  findInit,
  findSupervisor,
  launch,
  type MachineParts,
  type MachineSystem,
} from "./container.ts";
import { ShutdownTracker } from "./shutdown-tracker.ts";
import { prepareDataDisk } from "./data-disk.ts";
import { emptyDisk, fillDisk } from "./disk.ts";
import { findExitCause } from "./exit-cause.ts";
import { type MachineHost, readHostLimits } from "./host.ts";
import type { Exit, MachineConfig, MachineDriver, PowerState } from "./machine.ts";
import {
  type LabLocation,
  type MachineNames,
  machineNames,
  machinesFolder,
  SHARED_MOUNT_POINT,
  sharedFolder,
} from "./names.ts";
import { connect, disconnect, setCables, unplug } from "./network.ts";
import { bind, bootFiles, ociSpec } from "./oci-spec.ts";
import { buildGoEnvironment } from "./go-environment.ts";
import { buildExtensionFiles } from "./guest-agent.ts";
import { prepareInit } from "./init-change.ts";
import { imageMounts } from "./unpacked-images.ts";
import { type MachineUsage, readUsage } from "./usage.ts";

type ExitListener = (vmid: number, exit: Exit) => void;

/** How often to poll the running machines. Each poll reads a few small files per machine. */
const WATCH_INTERVAL_MS = 200;

/**
 * A lab's machines as real Talos nodes in containers. They are independent of the daemon: a new instance for the same
 * location finds them running, and reports those that have exited in the meantime.
 */
export class ContainerMachines implements MachineDriver {
  readonly #location: LabLocation;
  readonly #parts: MachineParts;
  readonly #host: MachineHost;
  readonly #queue = new KeyedQueue();
  readonly #listeners: ExitListener[] = [];
  /** Exits that are not reported yet, because there is no listener. */
  readonly #unreported: [number, Exit][] = [];
  readonly #watch: NodeJS.Timeout;
  /** Exits that are being handled. */
  readonly #pendingExits = new Map<number, Promise<void>>();
  readonly #shutdownTracker = new ShutdownTracker();
  /** Each machine's init as it was seen last: while it lives, nothing else of the machine has to be read. */
  readonly #inits = new Map<number, ProcessIdentity>();
  #isChecking = false;

  private constructor(location: LabLocation, parts: MachineParts, host: MachineHost) {
    this.#location = location;
    this.#parts = parts;
    this.#host = host;
    this.#watch = setInterval(() => void this.#checkAll(), WATCH_INTERVAL_MS);
    this.#watch.unref();
  }

  /** @throws CastleError machine/no-image */
  static async open(location: LabLocation, parts: MachineParts): Promise<ContainerMachines> {
    if (!(await isSystem(parts))) {
      throw new CastleError("machine/no-image", {
        message: `${parts.rootfs} is not the root file system of a Talos node: usr/sbin/init is missing`,
        hint: "castle parts build",
      });
    }
    const machines = new ContainerMachines(location, parts, await readHostLimits());
    await machines.#checkAll();
    return machines;
  }

  /** Stops watching. The machines keep running. */
  close(): void {
    clearInterval(this.#watch);
  }

  onExit(listener: ExitListener): void {
    this.#listeners.push(listener);
    for (const [vmid, exit] of this.#unreported.splice(0)) listener(vmid, exit);
  }

  async create(vmid: number): Promise<void> {
    await this.#enqueue(vmid, async (names) => {
      await mkdir(names.home, { recursive: true, mode: 0o700 });
    });
  }

  /**
   * Cleans up on failure.
   * @throws CastleError machine/no-image, machine/no-lan, machine/start-failed, machine/start-timed-out
   */
  async start(config: MachineConfig): Promise<void> {
    await this.#enqueue(config.vmid, async (names) => {
      if ((await findInit(this.#location.lab, names)) !== undefined) return;
      // An exit that has not been handled yet may have been a Reset: it is reported, and the disks are emptied, first.
      await this.#handleExit(config.vmid, names);
      await this.#clear(config.vmid, names);
      try {
        const system = await this.#findSystem(config);
        await this.#prepareBoot(config, names, system);
        const { dataDisk } = config;
        if (dataDisk !== undefined) await prepareDataDisk(dataDisk);
        await connect(this.#location.lab, config, names.namespace);
        await launch(this.#location.lab, names, { rootfs: system.rootfs, runc: this.#parts.runc, dataDisk });
      } catch (error) {
        await this.#clear(config.vmid, names);
        throw error;
      }
    });
  }

  async powerOff(vmid: number): Promise<void> {
    await this.#enqueue(vmid, (names) => this.#cutPower(vmid, names));
  }

  /** @throws CastleError machine/shutdown-timed-out */
  async shutdown(vmid: number, timeout: number, force: boolean): Promise<void> {
    await this.#enqueue(vmid, async (names) => {
      const init = await findInit(this.#location.lab, names);
      if (init !== undefined) {
        await writeFile(names.pullingPlug, "", { mode: 0o600 });
        await sendSignal(init, "SIGTERM");
        await this.#waitUntilOff(names, timeout).catch(async (error: unknown) => {
          if (force) return;
          await rm(names.pullingPlug, { force: true });
          throw error;
        });
      }
      await this.#cutPower(vmid, names);
    });
  }

  /** @throws CastleError machine/not-running */
  async setLink(vmid: number, up: boolean): Promise<void> {
    await this.#enqueue(vmid, async (names) => {
      if ((await findInit(this.#location.lab, names)) === undefined) {
        throw new CastleError("machine/not-running", {
          message: `Machine ${vmid} of lab ${this.#location.lab} is off, so its network cannot be ${up ? "connected" : "disconnected"}`,
          hint: "castle lab power on NODE",
        });
      }
      await setCables(this.#location.lab, vmid, up);
    });
  }

  async destroy(vmid: number): Promise<void> {
    await this.#enqueue(vmid, async (names) => {
      await this.#cutPower(vmid, names);
      await rm(names.home, { recursive: true, force: true });
    });
  }

  /** @throws CastleError machine/running */
  async wipe(vmid: number): Promise<void> {
    await this.#enqueue(vmid, async (names) => {
      if ((await findInit(this.#location.lab, names)) !== undefined) {
        throw new CastleError("machine/running", {
          message: `Machine ${vmid} of lab ${this.#location.lab} is running: its disks are in use`,
          hint: "castle lab power off NODE",
        });
      }
      await emptyDisk(names.disk);
    });
  }

  /**
   * The state is "stopped" only after an exit has been handled and reported, so that a start never comes in between.
   */
  async state(vmid: number): Promise<PowerState> {
    if ((await this.initPid(vmid)) !== undefined) return "running";
    const ended = await exists(machineNames(this.#location, vmid).poweredOn);
    // An open call handles the exit itself.
    if (ended && (this.#pendingExits.has(vmid) || !this.#queue.has(vmid))) await this.#processExit(vmid);
    return (await this.initPid(vmid)) === undefined ? "stopped" : "running";
  }

  /** Pid of the machine's init as the host counts, for `nsenter`. */
  async initPid(vmid: number): Promise<number | undefined> {
    return (await findInit(this.#location.lab, machineNames(this.#location, vmid)))?.pid;
  }

  /** What the machine has written since it was last powered on; 16 MiB at most. */
  async console(vmid: number): Promise<string> {
    return consoleSinceBoot(machineNames(this.#location, vmid).console);
  }

  hasBeenReady(vmid: number): Promise<boolean> {
    return hasBeenReady(machineNames(this.#location, vmid).console);
  }

  usage(vmid: number): Promise<MachineUsage> {
    return readUsage(machineNames(this.#location, vmid).cgroup);
  }

  async #findSystem({ name, image }: MachineConfig): Promise<MachineSystem> {
    const system = this.#parts.findSystem?.(image) ?? this.#parts;
    if (await isSystem(system)) return system;
    throw new CastleError("machine/no-image", {
      message: `${name} runs Talos ${image}, which is missing from ${system.rootfs}`,
      hint: "castle parts build -f FILE, where FILE is its castle.yaml",
    });
  }

  async #prepareBoot(config: MachineConfig, names: MachineNames, system: MachineSystem): Promise<void> {
    await fillDisk(names.disk, system.rootfs, system.images);
    for (const folder of ["work", "root"]) {
      await mkdir(join(names.boot, folder), { recursive: true, mode: 0o755 });
    }
    const environment = buildGoEnvironment(config, this.#host);
    const change = await prepareInit(names.boot, system.rootfs, this.#host.capabilities, environment);
    const mounts = [...change.mounts, ...(await imageMounts(names.disk))];
    const shared = sharedFolder(this.#location.state);
    if (await exists(shared)) mounts.push(bind(shared, SHARED_MOUNT_POINT));
    const etc = bootFiles(config);
    const files = {
      ...etc,
      ...buildExtensionFiles(config),
      // Since 1.14 Talos covers /etc, and what is bound into it, with an overlay of the files beneath.
      "upper/etc/hostname": etc.hostname,
      "config.json": JSON.stringify(ociSpec(config, names, this.#host, { ...change, mounts })),
    };
    for (const [file, content] of Object.entries(files)) {
      await mkdir(dirname(join(names.boot, file)), { recursive: true, mode: 0o755 });
      await writeFile(join(names.boot, file), content);
    }
  }

  /** Disconnects the network first, so the remains of a machine do not respond on its addresses. */
  async #cutPower(vmid: number, names: MachineNames): Promise<void> {
    if (await exists(names.poweredOn)) await writeFile(names.pullingPlug, "", { mode: 0o600 });
    await this.#clear(vmid, names);
  }

  /** Removes everything that a boot created, including leftovers of an interrupted start or power-off. */
  async #clear(vmid: number, names: MachineNames): Promise<void> {
    await unplug(this.#location.lab, vmid);
    await killContainer(this.#location.lab, names, this.#parts.runc);
    await disconnect(this.#location.lab, vmid, names.namespace);
    await rm(names.poweredOn, { force: true });
    await rm(names.boot, { recursive: true, force: true });
    await rm(names.pullingPlug, { force: true });
  }

  async #waitUntilOff(names: MachineNames, timeout: number): Promise<void> {
    await poll(async () => ((await findInit(this.#location.lab, names)) === undefined ? true : undefined), {
      interval: 50,
      timeout,
      onTimeout: () =>
        new CastleError("machine/shutdown-timed-out", {
          message: `Machine ${names.container} of lab ${this.#location.lab} did not shut down within ${timeout} ms`,
          hint: `Read its console: ${names.console}; or power it off: castle lab power off NODE`,
        }),
    });
  }

  async #checkAll(): Promise<void> {
    if (this.#isChecking) return;
    this.#isChecking = true;
    try {
      const folders = await readdir(machinesFolder(this.#location.state)).catch(() => []);
      await Promise.all(
        folders.filter((name) => /^\d+$/.test(name)).map((name) => this.#checkMachine(Number(name))),
      );
    } finally {
      this.#isChecking = false;
    }
  }

  async #checkMachine(vmid: number): Promise<void> {
    const names = machineNames(this.#location, vmid);
    if (!existsSync(names.poweredOn)) return;
    // This also applies during a requested shutdown, whose caller is waiting for it.
    await this.#shutdownTracker.assist(names, () => this.initPid(vmid));
    // An open call handles the exit itself.
    if (this.#queue.has(vmid)) return;
    await rotateConsole(names.console);
    if (await this.#isUp(vmid, names)) return;
    await this.#processExit(vmid);
  }

  /** Handles a machine's exit in its queue; further callers wait for the same work. */
  async #processExit(vmid: number): Promise<void> {
    const ending =
      this.#pendingExits.get(vmid) ?? this.#enqueue(vmid, (names) => this.#handleExit(vmid, names));
    this.#pendingExits.set(vmid, ending);
    try {
      await ending;
    } finally {
      this.#pendingExits.delete(vmid);
    }
  }

  /** Determines why the machine exited, wipes its disks after a reset, and reports the exit. */
  async #handleExit(vmid: number, names: MachineNames): Promise<void> {
    if (!(await exists(names.poweredOn)) || !(await this.#hasEnded(names))) return;
    const ours = await exists(names.pullingPlug);
    const exit = ours
      ? undefined
      : findExitCause(await readExitCode(names), await consoleSinceBoot(names.console));
    // The disks are wiped before the report: a kill in between must not leave a reset machine with its old disks.
    if (exit?.kind === "reset") await emptyDisk(names.disk);
    await this.#clear(vmid, names);
    if (exit !== undefined) this.#notify(vmid, exit);
  }

  /**
   * The supervisor records the exit code and exits soon after init. One from an interrupted start may still launch
   * init.
   */
  async #hasEnded(names: MachineNames): Promise<boolean> {
    const check = async () => {
      if ((await findInit(this.#location.lab, names)) !== undefined) return { ended: false };
      return (await findSupervisor(names)) === undefined ? { ended: true } : undefined;
    };
    // A supervisor that hangs counts as ended.
    return (await tryPoll(check, { interval: 10, timeout: 10_000 }))?.ended ?? true;
  }

  async #isUp(vmid: number, names: MachineNames): Promise<boolean> {
    const known = this.#inits.get(vmid);
    if (known !== undefined && (await isAlive(known))) return true;
    const [init, supervisor] = await Promise.all([
      findInit(this.#location.lab, names),
      findSupervisor(names),
    ]);
    if (init === undefined) this.#inits.delete(vmid);
    else this.#inits.set(vmid, init);
    return init !== undefined || supervisor !== undefined;
  }

  #notify(vmid: number, exit: Exit): void {
    if (this.#listeners.length === 0) this.#unreported.push([vmid, exit]);
    for (const listener of this.#listeners) listener(vmid, exit);
  }

  /** One call at a time for each machine; machines do not wait for each other. */
  #enqueue<T>(vmid: number, work: (names: MachineNames) => Promise<T>): Promise<T> {
    return this.#queue.run(vmid, () => work(machineNames(this.#location, vmid)));
  }
}

function isSystem({ rootfs }: MachineSystem): Promise<boolean> {
  return exists(join(rootfs, "usr/sbin/init"));
}
