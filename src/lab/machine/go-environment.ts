import type { MachineHost } from "./host.ts";
import type { MachineConfig } from "./machine.ts";

/** The size of a typical cluster. */
const MACHINES_PER_HOST = 5;
/** MiB. A smaller machine has no memory to trade for processor time. */
const ROOMY_MEMORY = 2048;
/** The fraction of machine memory for the largest program, the API server. */
const HEAP_SHARE = 0.4;

/**
 * Go runtime settings for Talos and Kubernetes, as NAME=VALUE. By default, each program would spin on all host CPUs
 * while other machines wait.
 */
export function buildGoEnvironment(
  { cores, memory }: Pick<MachineConfig, "cores" | "memory">,
  host: Pick<MachineHost, "cores">,
): readonly string[] {
  const threads = `GOMAXPROCS=${Math.min(cores, Math.ceil(host.cores / MACHINES_PER_HOST))}`;
  if (memory < ROOMY_MEMORY) return [threads];
  return [threads, "GOGC=300", `GOMEMLIMIT=${Math.floor(memory * HEAP_SHARE)}MiB`];
}
