import type { CallSettings, TalosClient } from "./client.ts";
import { type MachineStage, machineStatuses } from "./kinds.ts";
import { getResource } from "./resources.ts";
import { isPending, type MachineService } from "./services.ts";

export interface MachineState {
  readonly stage: MachineStage;
  /** Whether the machine has nothing left to wait for in its stage. */
  readonly ready: boolean;
  /** What it still waits for, for example services that are not healthy. */
  readonly unmet: readonly { readonly name: string; readonly reason: string }[];
}

/** The machine's lifecycle stage; also available in maintenance mode. @throws CastleError talos/… */
export async function machineState(client: TalosClient, settings: CallSettings = {}): Promise<MachineState> {
  const found = await getResource(client, machineStatuses, "machine", settings);
  if (found === undefined) return { stage: "unknown", ready: false, unmet: [] };
  const { stage, status } = found.spec;
  return { stage, ready: status.ready, unmet: status.unmetConditions };
}

/** Whether the machine starts its services or runs them. In the other stages it has none, or is stopping them. */
export function runsServices(stage: string): boolean {
  return stage === "booting" || stage === "running";
}

/** What a machine waits for while its static pods are not ready. */
const STATIC_PODS = "staticPods";

/** Treats static pods as ready. Talos lags by up to 15 s, so callers must check them another way. */
export function ignoreStaticPods(state: MachineState): MachineState {
  const unmet = state.unmet.filter(({ name }) => name !== STATIC_PODS);
  const waitedForThem = unmet.length < state.unmet.length;
  return { ...state, unmet, ready: state.ready || (waitedForThem && unmet.length === 0) };
}

/** The stage, and what the machine waits for. Talos does not list a waiting extension among the unmet conditions. */
export function describeStage({ stage, unmet }: MachineState, services: readonly MachineService[]): string {
  const waits = [
    ...unmet.map(({ name, reason }) => `${name} (${reason})`),
    ...services.filter(isPending).map(({ id, message }) => `service ${id} (${message})`),
  ];
  return `it is ${stage}${waits.length === 0 ? "" : ` and waiting for ${waits.join(", ")}`}`;
}
