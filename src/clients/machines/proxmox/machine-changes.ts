import { CastleError } from "../../../support/errors/castle-error.ts";
import { machineAddress, titleOf } from "../address.ts";
import type { ResourceChange } from "../plan.ts";
import type { Machine } from "../provider.ts";
import { powerOn } from "./machine-power.ts";
import { listSettings } from "./machine-settings.ts";
import { assertOwned, parseTags } from "./ownership.ts";
import type { MachineOptions, ProxmoxClient } from "./proxmox-client.ts";
import type { MachineSpec, Setting } from "./setting.ts";
import { findFreeVolume } from "./storage/changes.ts";
import { findStorageSlot } from "./storage/disk.ts";
import { isFailure } from "../../../support/errors/failure.ts";
import { returnDisks } from "./adopted-disks/transfer.ts";

/** A machine as Proxmox has it now. */
export interface LiveMachine extends Machine {
  readonly isRunning: boolean;
  /** The options that it runs with. */
  readonly current: MachineOptions;
  /** The options for its next start, including pending changes. */
  readonly next: MachineOptions;
}

interface Difference {
  readonly attribute: string;
  readonly name: string;
  readonly from: string;
  readonly to: string;
}

const START: Difference = { attribute: "started", name: "power", from: "off", to: "on" };

/** Reads a machine on whichever host it is; undefined: it does not exist. */
export async function readMachine(
  client: ProxmoxClient,
  vmid: number,
  signal?: AbortSignal,
): Promise<LiveMachine | undefined> {
  const machine = (await client.machines(signal)).find((listed) => listed.vmid === vmid);
  if (machine === undefined) return undefined;
  const { host } = machine;
  const [next, current, status] = await Promise.all([
    client.options(machine, "next", signal),
    client.options(machine, "current", signal),
    client.status(host, vmid, signal),
  ]);
  const isRunning = status !== "stopped";
  const [name = "", tags] = [next["name"], parseTags(next["tags"])];
  return { vmid, host, name, tags, isRunning, next, current: isRunning ? current : next };
}

/**
 * Compares a machine with its spec; undefined: nothing differs.
 * @param scope `immediate`: what `updateMachine` does; `disruptive`: what is written only while the machine is off
 */
export function compareMachine(
  spec: MachineSpec,
  machine: LiveMachine,
  scope: "immediate" | "disruptive",
): ResourceChange | undefined {
  const { name, vmid, host, isRunning } = machine;
  const restarts = scope === "disruptive";
  const differences = listApplicable(spec, machine)
    .filter((setting) => (restarts ? setting.isHarmless !== true : canWrite(setting, machine)))
    .flatMap((setting) => compareSetting(setting, machine));
  if (!restarts && !isRunning) differences.push(START);
  if (differences.length === 0) return undefined;
  const address = machineAddress(spec.node.name);
  return {
    address,
    title: titleOf(address),
    attributes: [...new Set(differences.map(({ attribute }) => attribute))].sort(),
    values: differences.map(({ name, from, to }) => ({ name, from, to })),
    restarts,
    machine: { name, vmid, host },
  };
}

/** Writes the harmless settings of a running machine. A machine that is off gets all settings and is started. */
export async function updateMachine(
  client: ProxmoxClient,
  spec: MachineSpec,
  signal?: AbortSignal,
): Promise<void> {
  // First, so that a failed start does not revert the tag and the UUID that come with the disks.
  await returnDisks({ ...spec, client, signal }, spec.node);
  const before = await readOwnMachine(client, spec, signal);
  const machine = await writeSettings(client, spec, signal);
  if (!machine.isRunning) await startOrRevert(client, before, signal);
  assertStored(spec, machine);
}

/** Disks cannot shrink or move back, and Proxmox maintains the others. */
const IRREVERSIBLE = /^(?:(?:scsi|virtio|sata|ide|unused|efidisk|tpmstate)\d+|digest|lock|meta|vmgenid)$/;

/**
 * Starts a machine. If it does not start with the settings that were written since `before`, it is started without them.
 * @throws CastleError infra/start-failed after that, infra/api-failed if it stays off
 */
export async function startOrRevert(
  client: ProxmoxClient,
  before: LiveMachine,
  signal?: AbortSignal,
): Promise<void> {
  try {
    await powerOn(client, before, signal);
  } catch (cause) {
    if (!isFailure(cause) || cause.details["startFailed"] !== true || /VM is locked/.test(cause.message))
      throw cause;
    const machine = (await readMachine(client, before.vmid, signal)) ?? before;
    const keys = Object.keys({ ...before.current, ...machine.next }).filter(
      (key) => !IRREVERSIBLE.test(key) && machine.next[key] !== before.next[key],
    );
    if (keys.length === 0) throw cause;
    const restored = Object.entries(before.current).filter(([key]) => keys.includes(key));
    const added = keys.filter((key) => !(key in before.current)).join(",");
    const form = { ...Object.fromEntries(restored), ...(added !== "" && { delete: added }) };
    await client.changeMachine(machine, { action: "config", form }, signal);
    await powerOn(client, machine, signal);
    throw new CastleError("infra/start-failed", {
      message: `${cause.message}. It runs with its previous ${keys.join(", ")} again`,
      hint: "correct or revert the change in castle.yaml, then run castle up",
      details: { vmid: machine.vmid, host: machine.host, reverted: keys },
      cause,
    });
  }
}

/**
 * Writes all settings of a machine that is off, and leaves it off.
 * @throws CastleError infra/machine-running, infra/api-failed
 */
export async function updateStoppedMachine(
  client: ProxmoxClient,
  spec: MachineSpec,
  signal?: AbortSignal,
): Promise<void> {
  await returnDisks({ ...spec, client, signal }, spec.node);
  const machine = await writeSettings(client, spec, signal);
  const { isRunning, vmid, host } = machine;
  if (!isRunning) return assertStored(spec, machine);
  throw new CastleError("infra/machine-running", {
    message: `${spec.node.name} (VM ${vmid} on ${host}) is running, but must be powered off for this change`,
    hint: "check whether high availability or another user starts it, then run castle up again",
    details: { vmid, host },
  });
}

/** The only place where castle changes an existing machine. It reads the machine and its power again after each write. */
async function writeSettings(
  client: ProxmoxClient,
  spec: MachineSpec,
  signal?: AbortSignal,
): Promise<LiveMachine> {
  const written = new Set<string>();
  let storageVolume: string | undefined;
  for (;;) {
    const machine = await readOwnMachine(client, spec, signal);
    const { next } = machine;
    if (spec.node.storage !== undefined && !machine.isRunning && findStorageSlot(next) === undefined)
      storageVolume ??= await findFreeVolume({ ...spec, client, signal }, spec.node.name, machine.host);
    const setting = listApplicable({ ...spec, storageVolume }, machine).find(
      (one) =>
        !written.has(one.name) && canWrite(one, machine) && one.read(next[one.key] ?? "") !== one.wanted,
    );
    if (setting === undefined) return machine;
    written.add(setting.name);
    // With the digest, Proxmox refuses the request if someone else has taken the slot since it was read.
    const { digest } = next;
    const guard = setting.key in next || digest === undefined ? {} : { digest };
    for (const request of setting.write(next[setting.key] ?? ""))
      await client.changeMachine(machine, { ...request, form: { ...request.form, ...guard } }, signal);
  }
}

/**
 * A value that reads back differently would restart the node at every `up`.
 * @param machine as `writeSettings` has left it
 * @throws CastleError infra/api-failed
 */
function assertStored(spec: MachineSpec, machine: LiveMachine): void {
  const { vmid, host, next } = machine;
  const values = listApplicable(spec, machine)
    .filter((setting) => canWrite(setting, machine))
    .flatMap((setting) => compareSetting(setting, { ...machine, current: next }));
  if (values.length === 0) return;
  const stored = values.map(({ name, from, to }) => `${name} as ${from} instead of ${to}`).join(", ");
  throw new CastleError("infra/api-failed", {
    message: `for ${spec.node.name} (VM ${vmid} on ${host}), Proxmox has stored ${stored}`,
    hint: "write the value in castle.yaml as Proxmox stores it, or remove it; then run castle up",
    details: { vmid, host, values },
  });
}

/** @throws CastleError infra/api-failed if it does not exist, infra/foreign-machine */
export async function readOwnMachine(
  client: ProxmoxClient,
  { castle, node }: MachineSpec,
  signal?: AbortSignal,
): Promise<LiveMachine> {
  const machine = await readMachine(client, node.vmid, signal);
  if (machine === undefined) {
    const message = `${node.name} (VM ${node.vmid}) no longer exists`;
    throw new CastleError("infra/api-failed", { message, hint: "castle plan shows what is missing" });
  }
  assertOwned(castle.name, machine);
  return machine;
}

function listApplicable(spec: MachineSpec, { host, next }: LiveMachine): readonly Setting[] {
  return listSettings(spec, next).filter(({ needsHost }) => needsHost !== true || host === spec.node.host);
}

function canWrite({ isHarmless }: Setting, { isRunning }: LiveMachine): boolean {
  return isHarmless === true || !isRunning;
}

function compareSetting(
  { name, key, attribute, wanted, read }: Setting,
  machine: LiveMachine,
): readonly Difference[] {
  const [current, next] = [read(machine.current[key] ?? ""), read(machine.next[key] ?? "")];
  if (current === wanted && next === wanted) return [];
  const from = current === wanted ? `${next ?? "none"} (pending)` : (current ?? "none");
  return [{ attribute, name, from, to: wanted ?? "none" }];
}
