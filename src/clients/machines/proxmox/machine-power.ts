import { CastleError } from "../../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import { poll, tryPoll } from "../../../support/poll.ts";
import type { Machine, MachinePlace, MachinePower, ShutdownOptions } from "../provider.ts";
import { assertMachinesReachable } from "./offline-hosts.ts";
import { type Guest, type ProxmoxClient } from "./proxmox-client.ts";
import { isSuccess, showsNoQuorum } from "./proxmox-failure.ts";
import { lacksQuorum } from "./quorum.ts";

/** Milliseconds that Proxmox may take to cut a machine's power, or its HA manager to act on a request. */
const SWITCH_TIMEOUT_MS = 120_000;
/** Longer than Proxmox's own timeout, which is 4 s for each GiB of a machine with PCI devices. */
const START_TIMEOUT_MS = 3_600_000;
/** Until the HA manager begins a shutdown: the cluster's manager and the host's each act every 10 s, then a task starts. */
export const HA_DELAY_MS = 25_000;
const POLL_INTERVAL_MS = 500;
const RETRY_DELAY_MS = 1_000;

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
  return (await tryPoll(check, { interval: 100, maxInterval: POLL_INTERVAL_MS, timeout, signal })) === true;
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
 * Shuts the guest down gracefully, and powers it off if that times out. Proxmox prefers the guest agent to the power
 * button, and for the agent Talos first drains the node, for up to five minutes. So Proxmox shuts down such a machine
 * only if the guest does not accept the request itself. Afterward, high availability does not start the machine, even
 * if it was off before.
 * @returns false: the power had to be cut
 * @throws CastleError infra/host-offline; infra/machine-running if high availability would start it
 */
export async function shutDown(
  client: ProxmoxClient,
  { vmid }: MachinePlace,
  options: ShutdownOptions,
): Promise<boolean> {
  const { askGuest, timeout, signal } = options;
  const end = performance.now() + timeout;
  const machine = await waitForRecovery(client, vmid, options);
  if (machine === undefined) return true;
  const { status, ha } = (await client.load(machine.host, vmid, signal)) ?? {};
  const isRunning = status === "running";
  if (!isRunning && staysOff(machine)) return true;
  if (ha?.managed === true && machine.haState !== "ignored")
    return requestManagedShutdown(client, machine, { askGuest, end, signal });
  const remaining = () => Math.max(0, end - performance.now());
  const isBegun =
    ((await client.hasAgent(machine.host, vmid, signal)) &&
      (await askGuest().then(() => true, ignoreFailure)) === true) ||
    (await repeatShutdown(client, machine, remaining, signal));
  if (await waitForPower(client, machine, "stopped", { timeout: isBegun ? remaining() : 0, signal }))
    return true;
  await cutPower(client, machine, signal);
  return false;
}

/**
 * A shutdown task can fail before its timeout, for example on an error of the guest agent.
 * @returns false: no task succeeded in time
 * @throws CastleError infra/api-failed if the machine is locked
 */
async function repeatShutdown(
  client: ProxmoxClient,
  machine: Guest,
  remaining: () => number,
  signal?: AbortSignal,
): Promise<boolean> {
  const request = async () => {
    const ended = await client.changePower(machine, "shutdown", { timeout: remaining(), signal });
    if (!ended.includes("VM is locked")) return isSuccess(ended) || undefined;
    const message = `VM ${machine.vmid} on ${machine.host} could not be stopped: ${ended}`;
    throw new CastleError("infra/api-failed", { message });
  };
  return (await tryPoll(request, { interval: RETRY_DELAY_MS, timeout: remaining(), signal })) === true;
}

/** Whether the HA manager leaves the machine off once it is off. */
function staysOff({ haState = "ignored" }: Guest): boolean {
  return ["stopped", "disabled", "error", "ignored"].includes(haState);
}

/**
 * Finds the machine. The HA manager starts a machine of a lost host on another, and takes no request to stop it until then.
 * Without a quorum, it starts none.
 * @throws CastleError infra/host-offline, infra/machine-running
 */
async function waitForRecovery(
  client: ProxmoxClient,
  vmid: number,
  { timeout, signal }: ShutdownOptions,
): Promise<Guest | undefined> {
  const check = async () => {
    const [machine, hosts] = await Promise.all([findMachine(client, vmid, signal), client.hosts(signal)]);
    if (machine === undefined || hosts.get(machine.host) === "online") return { machine };
    if (staysOff(machine) || (await lacksQuorum(client, signal))) assertMachinesReachable(hosts, [machine]);
    return undefined;
  };
  const onTimeout = () => stillManagedError(vmid, "its host is offline");
  return (await poll(check, { interval: POLL_INTERVAL_MS, timeout, signal, onTimeout })).machine;
}

/**
 * The HA manager cuts the power itself when the request's timeout ends, and ignores further requests until then. That
 * timeout starts only when the manager acts.
 *
 * The guest is asked between the manager's two rounds. Earlier, it could be off in time to be restarted. Later, Proxmox
 * has asked the guest agent, for which Talos first drains the node, for up to five minutes.
 * @param end the `performance.now()` by which the power has to be off
 * @returns false: the machine ran for the whole timeout
 */
async function requestManagedShutdown(
  client: ProxmoxClient,
  machine: Guest,
  { askGuest, end, signal }: Omit<ShutdownOptions, "timeout"> & { readonly end: number },
): Promise<boolean> {
  const timeout = Math.max(1_000, end - performance.now() - HA_DELAY_MS);
  let request: Promise<unknown> | undefined;
  const ask = () => (request ??= askGuest().catch(ignoreFailure));
  // The request would take 10 s to fail, and the host's watchdog resets it a minute after it has lost the quorum.
  if (await lacksQuorum(client, signal)) await ask();
  const ended = await client.changePower(machine, "shutdown", { timeout, signal });
  if (!isSuccess(ended)) {
    await ask();
    // Without a quorum, the manager takes no request, but it also starts no machine.
    const remaining = { timeout: end - performance.now(), signal };
    if (showsNoQuorum(ended) && (await waitForPower(client, machine, "stopped", remaining))) return true;
    throw stillManagedError(machine.vmid, ended);
  }
  const overdueAt = performance.now() + HA_DELAY_MS / 2;
  let acceptedAt: number | undefined;
  let isForced = false;
  const check = async () => {
    const now = await findMachine(client, machine.vmid, signal);
    if (now === undefined) return true;
    const isStopping = now.haState === "request_stop";
    if (isStopping) acceptedAt ??= performance.now();
    // A start that the manager began before it read the request may still be under way, so its confirmation is better.
    if ((await powerAt(client, now, signal)) === "stopped")
      return staysOff(now) || (isStopping && performance.now() >= end) || undefined;
    isForced = acceptedAt !== undefined && performance.now() - acceptedAt >= timeout - POLL_INTERVAL_MS;
    if (isStopping || performance.now() >= overdueAt) await ask();
    return undefined;
  };
  const onTimeout = () => stillManagedError(machine.vmid, "the manager has not acted on the request");
  await poll(check, {
    interval: 100,
    timeout: timeout + SWITCH_TIMEOUT_MS,
    signal,
    onTimeout,
  });
  return !isForced;
}

function stillManagedError(vmid: number, reason: string): CastleError {
  return new CastleError("infra/machine-running", {
    message: `high availability keeps VM ${vmid} running, or starts it again: ${reason}`,
    hint: `run the same command again, or as root on a Proxmox host: ha-manager set vm:${vmid} --state stopped`,
    details: { vmid },
  });
}

export async function findMachine(
  client: ProxmoxClient,
  vmid: number,
  signal?: AbortSignal,
): Promise<Guest | undefined> {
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
