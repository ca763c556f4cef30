import type { Power } from "../power.ts";
import { type MachineStatus, machineStatus } from "./machine-status.ts";
import type { StateFile } from "./state-file.ts";

const INTERVAL_MS = 10_000;
/** Proxmox drops a machine's figures if its host has not sent them for so long. */
const EXPIRY_MS = 300_000;

interface Sample {
  readonly status: MachineStatus;
  /** Milliseconds of `performance.now`. */
  readonly taken: number;
}

export interface StatisticsOptions {
  readonly file: StateFile;
  readonly power: Power;
  /** Hosts that are off measure nothing. */
  readonly isOff: (host: string) => boolean;
  readonly interval?: number | undefined;
}

/**
 * Cluster-wide machine statistics, which hosts collect and exchange every ten seconds. A new machine is therefore
 * briefly unknown, and a stopped one briefly appears to be running.
 */
export class Statistics {
  readonly #options: StatisticsOptions;
  readonly #samples = new Map<number, Sample>();
  readonly #timer: NodeJS.Timeout;

  constructor(options: StatisticsOptions) {
    this.#options = options;
    this.#timer = setInterval(() => void this.measure(), options.interval ?? INTERVAL_MS);
    this.#timer.unref();
  }

  /** The last measurement, unless it is missing or expired. */
  of(vmid: number): MachineStatus | undefined {
    const sample = this.#samples.get(vmid);
    return sample === undefined || performance.now() - sample.taken > EXPIRY_MS ? undefined : sample.status;
  }

  async measure(): Promise<void> {
    const { file, power, isOff } = this.#options;
    const { vms, volumes } = file.state;
    await Promise.all(
      [...vms.values()]
        .filter(({ host }) => !isOff(host))
        .map(async (vm) => {
          const status = await machineStatus(vm, power, volumes).catch(() => undefined);
          if (status !== undefined) this.#samples.set(vm.vmid, { status, taken: performance.now() });
        }),
    );
    for (const vmid of this.#samples.keys()) if (!vms.has(vmid)) this.#samples.delete(vmid);
  }

  close(): void {
    clearInterval(this.#timer);
  }
}
