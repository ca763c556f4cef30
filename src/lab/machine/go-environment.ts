import type { MachineHost } from "./host.ts";
import type { MachineConfig } from "./machine.ts";

/** The size of a typical cluster. */
const MACHINES_PER_HOST = 5;
/** MiB. A smaller machine has no memory to trade for processor time. */
const ROOMY_MEMORY = 2048;
/** Of its machine's memory, for the greatest program, which is the API server. */
const HEAP_SHARE = 0.4;

/**
 * Settings of Go's runtime for Talos and Kubernetes in a machine, as NAME=VALUE. Each of their programs would take all of
 * the host's processors for its own, and spin on them in search of work while the other machines wait.
 */
export function buildGoEnvironment(
  { cores, memory }: Pick<MachineConfig, "cores" | "memory">,
  host: Pick<MachineHost, "cores">,
): readonly string[] {
  const threads = `GOMAXPROCS=${Math.min(cores, Math.ceil(host.cores / MACHINES_PER_HOST))}`;
  if (memory < ROOMY_MEMORY) return [threads];
  return [threads, "GOGC=300", `GOMEMLIMIT=${Math.floor(memory * HEAP_SHARE)}MiB`];
}
