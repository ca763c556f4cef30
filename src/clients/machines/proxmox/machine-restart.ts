import { CastleError } from "../../../support/errors/castle-error.ts";
import type { CastleNode } from "../../../spec/castle.ts";
import { isFailure } from "../../../support/errors/failure.ts";
import { poll } from "../../../support/poll.ts";
import type { ShutdownOptions } from "../provider.ts";
import { findSizeFaults } from "./capacity.ts";
import {
  type LiveMachine,
  readMachine,
  readOwnMachine,
  startOrRevert,
  updateStoppedMachine,
} from "./machine-changes.ts";
import { adviseUnlocking } from "./machine-faults.ts";
import { cutPower, shutDown } from "./machine-power.ts";
import { assertHostsOnline } from "./offline-hosts.ts";
import { findOptionFaults } from "./option-faults.ts";
import { assertNoFaults } from "./preflight.ts";
import type { ProxmoxClient, ProxmoxQuery } from "./proxmox-client.ts";
import type { MachineSpec } from "./setting.ts";

/** A backup job of Proxmox may lock the machine while it is off. */
const BLOCKED_TIMEOUT_MS = 3_600_000;

/**
 * Checks that the machine could be started again with its spec.
 * @throws CastleError infra/host-offline, infra/machine-locked, infra/preflight
 */
export async function assertRestartable(
  client: ProxmoxClient,
  { castle, node, connection }: MachineSpec,
  signal?: AbortSignal,
): Promise<void> {
  await assertHostsOnline(client, { ...castle, nodes: [] }, { leaving: [node], signal });
  const machine = await readMachine(client, node.vmid, signal);
  if (machine === undefined) return;
  const { host, next } = machine;
  assertUnlocked(machine, `${node.name} was not restarted`);
  assertNoFaults([
    ...(await findSizeFaults(client, castle, [{ ...node, host }], signal)),
    ...(await findOptionFaults({ client, connection, signal }, [{ node, options: next }])),
  ]);
}

/** @throws CastleError infra/host-offline, infra/machine-locked */
export async function assertStartable(
  { castle, client, signal }: ProxmoxQuery,
  stopped: readonly CastleNode[],
): Promise<void> {
  await assertHostsOnline(client, castle, { signal });
  for (const { name, vmid } of stopped) {
    const machine = await readMachine(client, vmid, signal);
    // A start resumes a hibernated machine, and castle waits for one that an interrupted run is still creating.
    if (machine !== undefined && !["suspended", "create"].includes(machine.next["lock"] ?? ""))
      assertUnlocked(machine, `${name} cannot start`);
  }
}

function assertUnlocked({ vmid, host, next: { lock } }: LiveMachine, consequence: string): void {
  if (lock === undefined) return;
  throw new CastleError("infra/machine-locked", {
    message: `${consequence}: Proxmox has locked VM ${vmid} on ${host} (${lock})`,
    hint: `${adviseUnlocking({ vmid, host, lock })}; then run the same command again`,
    details: { vmid, host, lock },
  });
}

interface RestartOptions extends ShutdownOptions {
  /** Runs while the machine is off, before its settings are written. */
  readonly prepare: () => Promise<void>;
  readonly warn: (message: string) => void;
}

/**
 * Shuts the machine down, writes its settings, and starts it, whatever fails in between.
 * @throws CastleError infra/start-failed, infra/machine-running, infra/api-failed
 */
export async function restartMachine(
  client: ProxmoxClient,
  spec: MachineSpec,
  { prepare, warn, ...options }: RestartOptions,
): Promise<void> {
  const { node } = spec;
  const { signal } = options;
  const before = await readOwnMachine(client, spec, signal);
  const persist = <T>(work: () => Promise<T>) => retryWhileBlocked(work, { warn, signal });
  // A guest that is already shutting down refuses a second request.
  let request: Promise<unknown> | undefined;
  const askGuest = () => (request ??= options.askGuest());
  if (!(await persist(() => shutDown(client, node, { ...options, askGuest }))))
    warn(`${node.name} did not shut down in time and was forced off`);
  try {
    await persist(async () => {
      await prepare();
      await updateStoppedMachine(client, spec, signal);
    });
  } finally {
    await persist(() => startOrRevert(client, before, signal));
  }
}

/** Repeats idempotent work while Proxmox is down or the machine is locked, because giving up leaves it off. */
async function retryWhileBlocked<T>(
  work: () => Promise<T>,
  { warn, signal }: Pick<RestartOptions, "warn" | "signal">,
): Promise<T> {
  let lastError: CastleError | undefined;
  const attempt = async () => {
    try {
      return { result: await work() };
    } catch (error) {
      if (!isFailure(error)) throw error;
      const isDown = error.code === "infra/endpoint-unreachable" || error.code === "infra/no-quorum";
      if (!isDown && !/VM is locked/.test(error.message)) throw error;
      if (lastError === undefined) warn(`${error.message}. Waiting, so that the machine is not left off`);
      lastError = error;
      return undefined;
    }
  };
  const onTimeout = () => lastError ?? new Error("expected an error");
  const waiting = { interval: 250, maxInterval: 10_000, timeout: BLOCKED_TIMEOUT_MS, signal, onTimeout };
  return (await poll(attempt, waiting)).result;
}

/** Like `restartMachine`, for a machine on which nothing runs: its power is cut. */
export async function resetMachine(
  client: ProxmoxClient,
  spec: MachineSpec,
  signal: AbortSignal,
): Promise<void> {
  const before = await readOwnMachine(client, spec, signal);
  await cutPower(client, before, signal);
  try {
    await updateStoppedMachine(client, spec, signal);
  } finally {
    await startOrRevert(client, before, signal);
  }
}
