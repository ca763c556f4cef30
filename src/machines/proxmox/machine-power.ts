import { CastleError } from "../../errors/castle-error.ts";
import { ignoreFailure } from "../../errors/failure.ts";
import { tryPoll } from "../../support/poll.ts";
import type { Machine, MachinePlace, MachinePower, ShutdownOptions } from "../provider.ts";
import { isSuccess, type ProxmoxClient } from "./proxmox-client.ts";

/** Milliseconds that Proxmox may take to cut a machine's power, or its HA manager to act on a request. */
const SWITCH_TIMEOUT_MS = 120_000;
/** Longer than Proxmox's own timeout, which is 4 s for each GiB of a machine with PCI devices. */
const START_TIMEOUT_MS = 3_600_000;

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
  const ended = await client.changePower(machine, "start", { timeout: START_TIMEOUT_MS, signal });
  const isAccepted = isSuccess(ended) || /already running/.test(ended);
  if (
    isAccepted &&
    (!(await isManaged(client, machine, signal)) ||
      (await waitForPower(client, machine, "running", { signal })))
  )
    return;
  throw new CastleError("infra/api-failed", {
    message: `VM ${machine.vmid} on ${host} did not start: ${isAccepted ? "the HA manager's tasks in Proxmox show why" : ended}`,
    details: { vmid: machine.vmid, host, startFailed: true },
  });
}

/** Under high availability, a task only queues the request, and the manager restarts a guest that powers itself off. */
async function isManaged(
  client: ProxmoxClient,
  { host, vmid }: Required<MachinePlace>,
  signal?: AbortSignal,
) {
  return (await client.load(host, vmid, signal))?.ha?.managed === true;
}

async function waitForPower(
  client: ProxmoxClient,
  place: MachinePlace,
  wanted: "running" | "stopped",
  { timeout = SWITCH_TIMEOUT_MS, signal }: Partial<ShutdownOptions>,
): Promise<boolean> {
  const check = async () => {
    const power = await machinePower(client, place, signal);
    return power === wanted || power === "missing" ? true : undefined;
  };
  return (await tryPoll(check, { interval: 100, maxInterval: 500, timeout, signal })) === true;
}

/** @throws CastleError infra/api-failed */
export async function cutPower(
  client: ProxmoxClient,
  machine: Required<MachinePlace>,
  signal?: AbortSignal,
): Promise<void> {
  const ended = await client.changePower(machine, "stop", { timeout: SWITCH_TIMEOUT_MS, signal });
  if (await waitForPower(client, machine, "stopped", { ...(!isSuccess(ended) && { timeout: 0 }), signal }))
    return;
  throw new CastleError("infra/api-failed", {
    message: `VM ${machine.vmid} on ${machine.host} could not be stopped: ${isSuccess(ended) ? "the HA manager has not acted on the request yet" : ended}`,
    hint: "castle up starts it if it stops later",
  });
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
  if ((await client.status(machine.host, vmid, signal)) !== "running") return true;
  const isQueued = await isManaged(client, machine, signal);
  const isBegun =
    !isQueued && (await client.hasAgent(machine.host, vmid, signal))
      ? await askGuest().then(() => true, ignoreFailure)
      : isSuccess(await client.changePower(machine, "shutdown", { timeout, signal }));
  const waiting = { timeout: timeout + (isQueued ? SWITCH_TIMEOUT_MS : 0), signal };
  if (isBegun === true && (await waitForPower(client, machine, "stopped", waiting))) return true;
  await cutPower(client, machine, signal);
  return false;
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
