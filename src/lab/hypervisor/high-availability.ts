import type { Fleet } from "./inventory/fleet.ts";
import type { VmRecord } from "./inventory/record.ts";
import type { Power } from "./power.ts";
import type { HypervisorSettings } from "./settings.ts";

const MANAGER_INTERVAL_MS = 10_000;

/** Proxmox's HA manager for the machines in `settings.jobs.highAvailability`: it acts on requests only at intervals. */
export class HighAvailability {
  readonly #machines: ReadonlySet<number>;
  readonly #stopped = new Set<number>();
  readonly #queuedStops = new Set<number>();
  readonly #timer: NodeJS.Timeout | undefined;

  constructor(
    settings: HypervisorSettings,
    fleet: Fleet,
    power: Power,
    start: (vm: VmRecord) => Promise<void>,
  ) {
    this.#machines = settings.jobs?.highAvailability ?? new Set();
    const act = async (vm: VmRecord) => {
      if (this.#queuedStops.delete(vm.vmid)) this.#stopped.add(vm.vmid);
      const [isOn, isWanted] = [await power.isOn(vm.vmid), !this.#stopped.has(vm.vmid)];
      if (vm.lock !== undefined || isOn === isWanted) return;
      await (isWanted ? start(vm) : power.shutdown(vm, MANAGER_INTERVAL_MS, true));
    };
    const manage = () => {
      // The manager tries again in its next round.
      for (const vm of fleet.all())
        if (this.manages(vm.vmid)) power.queue.run(vm.vmid, () => act(vm)).catch(() => undefined);
    };
    if (settings.jobs !== undefined)
      this.#timer = setInterval(manage, settings.timing?.managerInterval ?? MANAGER_INTERVAL_MS).unref();
  }

  manages(vmid: number): boolean {
    return this.#machines.has(vmid);
  }

  /** Undefined: the machine is not managed. */
  state(vmid: number): "started" | "stopped" | undefined {
    if (!this.manages(vmid)) return undefined;
    return this.#stopped.has(vmid) ? "stopped" : "started";
  }

  /** A start does not cancel a stop that is still queued. */
  request(vmid: number, type: "hastart" | "hastop"): void {
    if (type === "hastop") this.#queuedStops.add(vmid);
    else this.#stopped.delete(vmid);
  }

  close(): void {
    clearInterval(this.#timer);
  }
}
