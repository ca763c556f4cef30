import { memoize } from "../../support/memoize.ts";
import type { HypervisorSettings } from "./settings.ts";

interface Service {
  state: "started" | "request_stop" | "stopped";
  /** The timeout of a stop that the manager has not read yet, in milliseconds. */
  queuedStop: number | undefined;
  /** That of the last stop that it has read; 0 cuts the power. */
  timeout: number;
  offlineRounds: number;
}

/** The state and the queued requests of the machines in `settings.jobs.highAvailability`. The lab runs no HA manager. */
export class HighAvailability {
  readonly #machines: ReadonlySet<number>;
  readonly #services = new Map<number, Service>();

  constructor({ jobs }: HypervisorSettings) {
    this.#machines = jobs?.highAvailability ?? new Set();
  }

  manages(vmid: number): boolean {
    return this.#machines.has(vmid);
  }

  /** Undefined: the machine is not managed. */
  state(vmid: number): Service["state"] | undefined {
    return this.manages(vmid) ? this.getService(vmid).state : undefined;
  }

  /** A start does not cancel a stop that is still queued. @param timeout milliseconds from when a stop begins */
  request(vmid: number, type: "hastart" | "hastop", timeout: number): void {
    if (type === "hastop") this.getService(vmid).queuedStop = timeout;
    else this.getService(vmid).state = "started";
  }

  getService(vmid: number): Service {
    const initial: Service = { state: "started", queuedStop: undefined, timeout: 0, offlineRounds: 0 };
    return memoize(this.#services, vmid, () => initial);
  }
}
