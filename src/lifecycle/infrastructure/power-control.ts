import {
  type MachinePlace,
  type MachinePower,
  machinePower,
  powerOn,
  type ShutdownOptions,
  shutDown,
} from "../../machines/proxmox/machine-power.ts";
import { ProxmoxClient } from "../../machines/proxmox/proxmox-client.ts";
import type { CastleNode } from "../../spec/castle.ts";
import type { CastleRun } from "../castle-run.ts";

/** Switches the machines on and off through the hypervisor. */
export class PowerControl {
  readonly #run: Pick<CastleRun, "signal">;
  readonly #client: ProxmoxClient;

  constructor(run: Pick<CastleRun, "infrastructure" | "signal">) {
    this.#run = run;
    this.#client = new ProxmoxClient(run.infrastructure.proxmox);
  }

  async state(machine: MachinePlace): Promise<MachinePower> {
    return await machinePower(this.#client, machine, this.#run.signal);
  }

  /** Powers a machine on, if it is off. */
  async on(node: CastleNode): Promise<void> {
    await powerOn(this.#client, node, this.#run.signal);
  }

  /** Shuts a machine down gracefully. @returns false if its power had to be cut */
  async off(node: CastleNode, options: Omit<ShutdownOptions, "signal">): Promise<boolean> {
    return await shutDown(this.#client, node, { ...options, signal: this.#run.signal });
  }

  async close(): Promise<void> {
    await this.#client.close();
  }
}
