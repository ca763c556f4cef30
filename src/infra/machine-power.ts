import { CastleError } from "../errors/castle-error.ts";
import { ignoreFailure } from "../errors/failure.ts";
import { tryPoll } from "../support/poll.ts";
import { isSuccess, type Machine, type ProxmoxClient } from "./proxmox-client.ts";

/** `unknown`: its host does not respond. */
export type MachinePower = "running" | "stopped" | "missing" | "unknown";

/** The host on which a machine was created; it may have been migrated since. Without a host, it is looked up. */
export type MachinePlace = Pick<Machine, "vmid"> & Partial<Pick<Machine, "host">>;

/** Milliseconds that Proxmox may take to power a machine on, or to cut its power. */
const SWITCH_TIMEOUT_MS = 60_000;

export async function machinePower(
  client: ProxmoxClient,
  { host, vmid }: MachinePlace,
  signal?: AbortSignal,
): Promise<MachinePower> {
  const here = host === undefined ? "missing" : await powerAt(client, { host, vmid }, signal);
  if (here === "running" || here === "stopped") return here;
  const found = await findMachine(client, vmid, signal);
  if (found === undefined) return "missing";
  return found.host === host ? here : await powerAt(client, found, signal);
}

/** The power of several machines, by VM ID. */
export async function machinePowers(
  client: ProxmoxClient,
  places: readonly MachinePlace[],
  signal?: AbortSignal,
): Promise<ReadonlyMap<number, MachinePower>> {
  const powers = places.map(
    async (place) => [place.vmid, await machinePower(client, place, signal)] as const,
  );
  return new Map(await Promise.all(powers));
}

/**
 * Powers a machine on, unless it is already running.
 * @throws CastleError infra/api-failed with the task's own message
 */
export async function powerOn(
  client: ProxmoxClient,
  place: Pick<Machine, "host" | "vmid">,
  signal?: AbortSignal,
): Promise<void> {
  const { host } = (await findMachine(client, place.vmid, signal)) ?? place;
  const machine = { host, vmid: place.vmid };
  const ended = await client.changePower(machine, "start", { timeout: SWITCH_TIMEOUT_MS, signal });
  if (isSuccess(ended) || /already running/.test(ended)) return;
  throw new CastleError("infra/api-failed", {
    message: `VM ${machine.vmid} on ${host} did not start: ${ended}`,
  });
}

export interface ShutdownOptions {
  /** Asks the guest to shut down. */
  readonly askGuest: () => Promise<unknown>;
  /** Milliseconds that the guest may take. */
  readonly timeout: number;
  readonly signal?: AbortSignal | undefined;
}

/**
 * Shuts the guest down gracefully, and powers it off if that times out. Proxmox presses the power button only if the
 * machine has no guest agent. Otherwise it relies on the agent, which may not respond; the request is then sent
 * directly to the guest.
 * @returns false: the power had to be cut
 */
export async function shutDown(
  client: ProxmoxClient,
  { vmid }: MachinePlace,
  { askGuest, timeout, signal }: ShutdownOptions,
): Promise<boolean> {
  const machine = await findMachine(client, vmid, signal);
  if (machine === undefined) return true;
  const isOff = async () =>
    (await client.status(machine.host, vmid, signal)) === "running" ? undefined : true;
  if ((await isOff()) === true) return true;
  if (await client.hasAgent(machine.host, vmid, signal)) {
    const begun = await askGuest().then(() => true, ignoreFailure);
    if (begun === true && (await tryPoll(isOff, { interval: 500, timeout, signal })) === true) return true;
  } else if (isSuccess(await client.changePower(machine, "shutdown", { timeout, signal }))) return true;
  const ended = await client.changePower(machine, "stop", { timeout: SWITCH_TIMEOUT_MS, signal });
  if (isSuccess(ended) || (await isOff()) === true) return false;
  throw new CastleError("infra/api-failed", {
    message: `VM ${vmid} on ${machine.host} could not be stopped: ${ended}`,
  });
}

async function findMachine(
  client: ProxmoxClient,
  vmid: number,
  signal?: AbortSignal,
): Promise<Machine | undefined> {
  return (await client.machines(signal)).find((machine) => machine.vmid === vmid);
}

async function powerAt(
  client: ProxmoxClient,
  { host, vmid }: Pick<Machine, "host" | "vmid">,
  signal?: AbortSignal,
): Promise<MachinePower> {
  try {
    return (await client.status(host, vmid, signal)) ?? "missing";
  } catch (error) {
    signal?.throwIfAborted();
    // The power state is unknown if the host is offline. Any other failure is an error.
    if ((await client.hosts(signal)).get(host) === "online") throw error;
    return "unknown";
  }
}
