import { setTimeout as delay } from "node:timers/promises";
import type { Exit, MachineDriver } from "../machine/machine.ts";
import { BootSlots, type BootSlotsOptions } from "./boot-slots.ts";
import { assertVolumesExist } from "./config/disk-change.ts";
import { linkUp, machineConfig } from "./config/machine-config.ts";
import { nextOptions } from "./config/pending.ts";
import { assignHardware, runsInQemu } from "./config/virtual-hardware.ts";
import { assignDiskImage } from "./inventory/data-disk.ts";
import { KeyedQueue } from "./inventory/keyed-queue.ts";
import type { VmRecord } from "./inventory/record.ts";
import type { StateFile } from "./inventory/state-file.ts";
import type { HypervisorSettings } from "./settings.ts";

export interface PowerOptions extends BootSlotsOptions {
  readonly settings: Pick<HypervisorSettings, "diskImages">;
}

/**
 * The delay between restarting machines. Physical ones never boot simultaneously, and doing so here costs 14 s: each
 * etcd member checks its data against its peers before it responds to their checks.
 */
const START_SPACING_MS = 1_500;

interface Measurement {
  /** Milliseconds of `performance.now`. */
  readonly at: number;
  readonly processorTime: number;
  readonly processors: number;
}

/**
 * Controls machine power. The requested state is saved first, so that `resume` can complete it after a crash.
 * Operations on one machine never overlap.
 */
export class Power {
  readonly queue = new KeyedQueue();
  readonly slots: BootSlots;
  readonly #driver: MachineDriver;
  readonly #file: StateFile;
  readonly #settings: PowerOptions["settings"];
  readonly #log: (line: string) => void;
  /** Counts the starts of each machine, so that a late exit of an earlier boot is not taken for one of this boot. */
  readonly #bootCounts = new Map<number, number>();
  readonly #restarting = new Set<number>();
  readonly #startedAt = new Map<number, number>();
  readonly #measured = new Map<number, Measurement>();
  /** When the next machine may come back, in milliseconds of `performance.now`. */
  #nextReturn = 0;

  constructor({ driver, file, settings, log }: PowerOptions) {
    this.#settings = settings;
    this.#driver = driver;
    this.#file = file;
    this.#log = log;
    this.slots = new BootSlots({ driver, file, log });
    driver.onExit((vmid, exit) => this.#handleExit(vmid, exit));
  }

  /** A rebooting machine counts as running, like the process of a real VM. */
  async isOn(vmid: number): Promise<boolean> {
    return this.#restarting.has(vmid) || (await this.#driver.state(vmid)) === "running";
  }

  /** Seconds since the start; 0 if it was started by an earlier daemon. */
  uptime(vmid: number): number {
    const started = this.#startedAt.get(vmid);
    return started === undefined ? 0 : Math.floor((performance.now() - started) / 1000);
  }

  /** Memory in bytes, and CPU usage in cores, averaged since the last call and over at least one second. */
  async usage(vmid: number): Promise<{ readonly memory: number; readonly processors: number }> {
    const { memory, processorTime } = await this.#driver.usage(vmid);
    const at = performance.now();
    const before = this.#measured.get(vmid);
    const elapsed = before === undefined ? 0 : (at - before.at) / 1000;
    if (before !== undefined && elapsed < 1) return { memory, processors: before.processors };
    const used = processorTime - (before?.processorTime ?? processorTime);
    const processors = elapsed === 0 ? 0 : Math.max(0, used / elapsed);
    this.#measured.set(vmid, { at, processorTime, processors });
    return { memory, processors };
  }

  /**
   * Starts a machine; call it within the machine's queue. Changes that waited for a start take effect, unless the
   * machine only restarts itself: its virtual hardware stays as it is then.
   */
  async start(vm: VmRecord, isSelfRestart = false): Promise<void> {
    if (!isSelfRestart && vm.pending !== undefined) {
      vm.options = nextOptions(vm);
      delete vm.pending;
    }
    assertVolumesExist({ options: vm.options, volumes: this.#file.state.volumes }, vm.host);
    // Report any unhandled exit now, so that it is attributed to the previous boot.
    await this.#driver.state(vm.vmid);
    await this.slots.prepareStart(vm);
    const config = machineConfig(vm, this.#file.state.volumes);
    const devices = runsInQemu(vm)
      ? { hardware: assignHardware(vm, this.#file, this.#settings) }
      : { dataDisk: await assignDiskImage(this.#file, vm) };
    const wantedBefore = vm.onWanted;
    vm.onWanted = true;
    vm.everStarted = true;
    await this.#file.save();
    await this.#wipeIfWanted(vm);
    if (!isSelfRestart && (await this.#driver.hasBeenReady(vm.vmid))) await this.#takeTurn();
    this.#bootCounts.set(vm.vmid, this.#bootCount(vm.vmid) + 1);
    try {
      await this.#driver.start({ ...config, ...devices });
      if (!linkUp(vm)) await this.#driver.setLink(vm.vmid, false);
    } catch (error) {
      // A machine that was on before is tried again at the next `resume`; one that was off stays off.
      vm.onWanted = wantedBefore;
      await this.#file.save();
      const isOff = (await this.#driver.state(vm.vmid)) === "stopped";
      if (!isOff || !(await this.slots.fallBack(vm))) throw error;
      return this.start(vm, isSelfRestart);
    }
    this.#startedAt.set(vm.vmid, performance.now());
  }

  async stop(vm: VmRecord): Promise<void> {
    vm.onWanted = false;
    await this.#file.save();
    await this.#driver.powerOff(vm.vmid);
  }

  /** `timeout` in milliseconds. Fails if the machine is still on afterwards. */
  async shutdown(vm: VmRecord, timeout: number, force: boolean): Promise<void> {
    vm.onWanted = false;
    await this.#file.save();
    const cause = await this.#driver.shutdown(vm.vmid, timeout, force).catch((error: unknown) => error);
    if ((await this.#driver.state(vm.vmid)) === "stopped") return;
    vm.onWanted = true;
    await this.#file.save();
    throw new Error("VM quit/powerdown failed - got timeout", { cause });
  }

  /** `timeout` in milliseconds. Without `force`, it fails if the guest does not shut down, and leaves it on. */
  async reboot(vm: VmRecord, timeout: number, force = false): Promise<void> {
    await this.#restart(vm, () => this.shutdown(vm, timeout, force), false);
  }

  /** A hard reset: the guest is not notified, and its virtual hardware does not change. */
  async reset(vm: VmRecord): Promise<void> {
    await this.#restart(vm, () => this.#driver.powerOff(vm.vmid), true);
  }

  async #restart(vm: VmRecord, stop: () => Promise<void>, isSelfRestart: boolean): Promise<void> {
    this.#restarting.add(vm.vmid);
    try {
      await stop();
      await this.start(vm, isSelfRestart);
    } finally {
      this.#restarting.delete(vm.vmid);
    }
  }

  /** Disconnects or reconnects a running machine's network. */
  async setLink(vm: VmRecord, up: boolean): Promise<void> {
    if ((await this.#driver.state(vm.vmid)) === "running") await this.#driver.setLink(vm.vmid, up);
  }

  /**
   * Restarts the machines that should be running, after a host reboot or daemon crash.
   * @returns the machines that could not be started, with the reason.
   */
  async resume(): Promise<ReadonlyMap<number, string>> {
    const failed = new Map<number, string>();
    const wanted = [...this.#file.state.vms.values()].filter((vm) => vm.onWanted);
    await Promise.all(
      wanted.map((vm) =>
        this.queue.run(vm.vmid, async () => {
          try {
            if (!vm.onWanted || (await this.#driver.state(vm.vmid)) === "running") return;
            await this.#driver.create(vm.vmid);
            await this.start(vm);
          } catch (error) {
            const reason = error instanceof Error ? error.message : String(error);
            failed.set(vm.vmid, reason);
            this.#log(`VM ${vm.vmid} was on and could not be started again: ${reason}`);
          }
        }),
      ),
    );
    return failed;
  }

  #handleExit(vmid: number, exit: Exit): void {
    const vm = this.#file.state.vms.get(vmid);
    if (vm === undefined) return;
    this.#log(`VM ${vmid} ended: ${exit.kind === "crashed" ? `crashed, ${exit.detail}` : exit.kind}`);
    const bootCount = this.#bootCount(vmid);
    // Recorded immediately: the next start, whatever causes it, empties the disks first.
    if (exit.kind === "reset") vm.wipeWanted = true;
    const restarts = exit.kind === "reboot-requested" || (exit.kind === "reset" && exit.reboot);
    if (restarts && vm.onWanted) this.#restarting.add(vmid);
    this.queue
      .run(vmid, async () => {
        await this.#file.save();
        if (this.#bootCount(vmid) === bootCount && this.#file.state.vms.get(vmid) === vm)
          await this.#applyExit(vm, exit, restarts);
      })
      .catch((error: unknown) => {
        this.#log(`VM ${vmid} after it stopped: ${error instanceof Error ? error.message : String(error)}`);
      })
      .finally(() => this.#restarting.delete(vmid));
  }

  async #applyExit(vm: VmRecord, { kind }: Exit, restarts: boolean): Promise<void> {
    await this.#wipeIfWanted(vm);
    const mayHaveFailed = kind === "crashed" || kind === "reboot-requested";
    const fellBack = mayHaveFailed && vm.onWanted && (await this.slots.fallBackUnlessReady(vm));
    if ((restarts || fellBack) && vm.onWanted) await this.start(vm, true);
    else if (!restarts) {
      vm.onWanted = false;
      await this.#file.save();
    }
  }

  async #takeTurn(): Promise<void> {
    const now = performance.now();
    const turn = Math.max(now, this.#nextReturn);
    this.#nextReturn = turn + START_SPACING_MS;
    await delay(turn - now);
  }

  async #wipeIfWanted(vm: VmRecord): Promise<void> {
    if (!vm.wipeWanted) return;
    await this.#driver.wipe(vm.vmid);
    vm.wipeWanted = false;
    await this.#file.save();
  }

  #bootCount(vmid: number): number {
    return this.#bootCounts.get(vmid) ?? 0;
  }
}
