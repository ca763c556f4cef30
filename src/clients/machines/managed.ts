import { isFailure } from "../../support/errors/failure.ts";
import { runStep } from "../../support/journal/step.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { known } from "../../spec/known.ts";
import { shutdown } from "../talos/machine.ts";
import type { Guest, MachineProvider, MachineQuery, ManagedMachines, ShutdownResult } from "./provider.ts";
import { requestShutdown, shutDownGuest } from "./shut-down-guest.ts";

/** Completes the provider of a hypervisor, which has a manager and a power switch. */
export function manageMachines(machines: ManagedMachines): MachineProvider {
  const manager = known(machines.manager);
  return {
    ...machines,
    restart: (run, node, { guest, guestAgent, timeout }) => {
      const { signal } = run;
      return manager.restart(run, node, {
        guestAgent,
        timeout,
        signal,
        askGuest: () => shutdown(guest.client, { signal }),
      });
    },
    shutDown: (query, node, guest, timeout) => shutDownMachine(machines, query, node, { guest, timeout }),
    discard: async (run, { name, storage, disks }, { isFinal }) => {
      const step = { id: `machine-${name}`, title: `${name}: machine deleted` };
      await runStep(run.report, step, async () => {
        const gone = await manager.remove(run, step.id, [name], isFinal);
        const detail = storage === undefined && disks.length === 0 ? "with its disk" : "with its system disk";
        return { detail: gone.length === 0 ? "not found" : detail };
      });
    },
  };
}

/** Falls back on Talos if the hypervisor fails. */
async function shutDownMachine(
  machines: ManagedMachines,
  query: MachineQuery,
  node: CastleNode,
  { guest, timeout }: { readonly guest: Guest | undefined; readonly timeout: number },
): Promise<ShutdownResult> {
  const { signal } = query;
  const end = performance.now() + timeout;
  const remaining = () => Math.max(0, end - performance.now());
  try {
    // Its VM ID alone may belong to another machine by now.
    if ((await machines.list(query)).every(({ vmid }) => vmid !== node.vmid))
      return await shutDownGuest(guest, remaining(), signal);
    const wasOff = (await machines.readPower(node, signal)) === "stopped";
    // Also if it is off, because high availability would start it again.
    const isGraceful = await known(machines.power).off(node, {
      askGuest: () => requestShutdown(guest, signal),
      timeout: remaining(),
      signal,
    });
    if (wasOff) return { outcome: "was off" };
    return { outcome: isGraceful ? "shut down" : "forced off" };
  } catch (error) {
    if (!isFailure(error)) throw error;
    const { code, message, hint } = error;
    if (code === "infra/machine-running")
      return { outcome: "failed", reason: hint === undefined ? message : `${message}; ${hint}` };
    const result = await shutDownGuest(guest, remaining(), signal);
    if (result.outcome === "failed") return { ...result, reason: `${message}; ${result.reason}` };
    if (code === "infra/host-offline") return result;
    return {
      ...result,
      reason: `${result.reason}; if it is under high availability, Proxmox starts it again`,
    };
  }
}
