import { hasQuorum } from "./api/quorum.ts";
import type { Datacenter } from "./datacenter.ts";
import type { VmRecord } from "./inventory/record.ts";

const MANAGER_INTERVAL_MS = 10_000;
/** Rounds for which a host is offline before its machines are moved. */
const FENCE_ROUNDS = 6;
/** Proxmox looks for due replication jobs once a minute. */
const REPLICATION_ROUNDS = 6;

interface Service {
  state: "started" | "request_stop" | "stopped";
  /** The timeout of a stop that the manager has not read yet, in milliseconds. */
  queuedStop: number | undefined;
  /** That of the last stop that it has read; 0 cuts the power. */
  timeout: number;
  offlineRounds: number;
}

/**
 * Proxmox's HA manager for the machines in `settings.jobs.highAvailability`. It reads a stop in one round, and acts on it
 * in the next. Until it has read it, it restarts a machine that is off.
 */
export class HighAvailability {
  readonly #machines: ReadonlySet<number>;
  readonly #services = new Map<number, Service>();
  readonly #timer: NodeJS.Timeout | undefined;

  constructor(
    { settings, fleet, power, replication }: Pick<Datacenter, "settings" | "fleet" | "power" | "replication">,
    start: (vm: VmRecord) => Promise<void>,
  ) {
    this.#machines = settings.jobs?.highAvailability ?? new Set();
    const isOnline = (host: string) => settings.outages?.hosts?.has(host) !== true;
    const recover = async (vm: VmRecord) => {
      const online = settings.hosts.find(isOnline);
      if (online === undefined) return;
      await power.stop(vm);
      const replica = replication.replicas.find(({ vmid, host }) => vmid === vm.vmid && isOnline(host));
      const origin = vm.host;
      await fleet.move(vm, replica?.host ?? online);
      replication.failOver(vm, origin);
    };
    const act = async (vm: VmRecord) => {
      const service = this.#getService(vm.vmid);
      service.offlineRounds = isOnline(vm.host) ? 0 : service.offlineRounds + 1;
      if (service.offlineRounds >= FENCE_ROUNDS) await recover(vm);
      if (service.offlineRounds > 0 || vm.lock !== undefined) return;
      const isOn = await power.isOn(vm.vmid);
      if (service.state !== "started") {
        service.queuedStop = undefined;
        if (isOn) await (service.timeout === 0 ? power.stop(vm) : power.shutdown(vm, service.timeout, true));
        if (service.state === "request_stop") service.state = "stopped";
        return;
      }
      if (!isOn) await start(vm);
      if (service.queuedStop === undefined) return;
      [service.state, service.timeout, service.queuedStop] = ["request_stop", service.queuedStop, undefined];
    };
    let round = 0;
    const manage = () => {
      if (!hasQuorum(settings)) return;
      if (++round % REPLICATION_ROUNDS === 0) replication.run();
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
  state(vmid: number): Service["state"] | undefined {
    return this.manages(vmid) ? this.#getService(vmid).state : undefined;
  }

  /** A start does not cancel a stop that is still queued. @param timeout milliseconds from when a stop begins */
  request(vmid: number, type: "hastart" | "hastop", timeout: number): void {
    if (type === "hastop") this.#getService(vmid).queuedStop = timeout;
    else this.#getService(vmid).state = "started";
  }

  close(): void {
    clearInterval(this.#timer);
  }

  #getService(vmid: number): Service {
    const service = this.#services.get(vmid) ?? {
      state: "started",
      queuedStop: undefined,
      timeout: 0,
      offlineRounds: 0,
    };
    this.#services.set(vmid, service);
    return service;
  }
}
