import { CastleError } from "../../../../support/errors/castle-error.ts";
import { type Report, runStep } from "../../../../support/journal/step.ts";
import type { CastleNode } from "../../../../spec/castle.ts";
import { known } from "../../../../spec/known.ts";
import type { Machine } from "../../provider.ts";
import {
  DATA_SLOTS,
  findDataDisks,
  listOwnDataDisks,
  listOwnDisks,
  readSlotsTag,
  setSlotsTag,
} from "../disk-settings.ts";
import { listExtraDisks } from "../foreign-devices.ts";
import { findMachine, shutDown } from "../machine-power.ts";
import { assertMachinesReachable } from "../offline-hosts.ts";
import { formatParts, parseParts } from "../option-parts.ts";
import { assertOwned, parseTags } from "../ownership.ts";
import { assertNoFaults } from "../preflight.ts";
import type { MachineOptions, ProxmoxQuery } from "../proxmox-client.ts";
import { needsDeferredTags } from "../resource-pool.ts";
import { checkHolders, findKeepFaults } from "./faults.ts";
import { type Holder, listDiskOwners, listHolders, specifyNodeHolder } from "./inventory.ts";

/*
 * Before the first disk moves, the machine and the holder both have a tag that lists their slots in the same order. So
 * an interrupted transfer can continue in either direction.
 */

/** Milliseconds. Talos was already asked to shut down, so this is for a node that is empty or does not respond. */
const SHUTDOWN_TIMEOUT_MS = 10_000;
/** In a list of slots, the position of a disk that no longer exists. */
const NO_SLOT = "none";

/**
 * Turns off the machines that have adopted disks, and reassigns those to holders.
 * @throws CastleError infra/preflight, infra/api-failed
 */
export async function keepDisks(
  query: ProxmoxQuery,
  nodes: readonly CastleNode[],
  report: Report,
): Promise<void> {
  const { client, signal } = query;
  assertNoFaults(await findKeepFaults(query, nodes));
  for (const { node, machine, options, slots } of await listDiskOwners(query, nodes)) {
    await runStep(
      report,
      { id: `keep-disks-${node.name}`, title: `${node.name}: data disks kept` },
      async () => {
        await shutDown(client, machine, {
          askGuest: () => Promise.resolve(),
          timeout: SHUTDOWN_TIMEOUT_MS,
          signal,
        });
        const existing = (await listHolders(query)).find((one) => one.node === node.name);
        const listed = existing === undefined ? orderSlots(options, node) : readSlotsTag(machine.tags);
        const sources = [...listed, ...slots.filter((slot) => !listed.includes(slot))];
        await configure(query, machine, { tags: setSlotsTag(parseTags(options["tags"]), sources) });
        const holder = existing ?? (await createHolder(query, node, machine, options));
        const targets = sources.map((slot, index) => readSlotsTag(holder.tags)[index] ?? slot);
        await configure(query, holder, { tags: setSlotsTag(holder.tags, targets), protection: "1" });
        for (const slot of slots)
          await reassign(query, [machine, slot], [holder, known(targets[sources.indexOf(slot)])]);
        await assertTaken(query, node, machine);
        return { detail: `${slots.join(", ")} in VM ${holder.vmid}` };
      },
    );
  }
}

/** The machine is deleted next, with every disk that it still has. */
async function assertTaken(
  { client, signal }: ProxmoxQuery,
  { name }: CastleNode,
  machine: Machine,
): Promise<void> {
  const left = listOwnDataDisks(await client.options(machine, "next", signal), machine.vmid);
  if (left.length === 0) return;
  throw new CastleError("infra/api-failed", {
    message: `VM ${machine.vmid} was not deleted, because it still has data disks of ${name}: ${left.join(", ")}`,
    hint: "check its tasks in Proxmox, then run the same command again",
  });
}

/** In the order of `disks` in castle.yaml. */
function orderSlots(options: MachineOptions, node: CastleNode): readonly string[] {
  const slots = findDataDisks(options, node);
  return Array.from({ length: Math.max(0, ...slots.keys()) }, (_, index) => slots.get(index + 1) ?? NO_SLOT);
}

async function createHolder(
  query: ProxmoxQuery,
  node: CastleNode,
  { host }: Machine,
  options: MachineOptions,
): Promise<Holder> {
  const {
    castle,
    connection: { pool },
    client,
    signal,
  } = query;
  const { vmid, name, tag, description } = specifyNodeHolder(castle, node);
  const place = {
    ...(pool !== undefined && { pool }),
    ...(!(await needsDeferredTags(query)) && { tags: tag }),
  };
  const form = { vmid: String(vmid), name, description, ...place, ...copyUuid(options) };
  if (await client.isIdFree(vmid, signal))
    await client.changeHost(host, "qemu", { method: "POST", form, signal });
  return { vmid, name, host, tags: [tag], node: node.name };
}

/** Talos derives the disk keys `nodeID` and `kms` from the machine's UUID. */
function copyUuid({ smbios1 = "" }: MachineOptions, target: MachineOptions = {}): MachineOptions {
  const uuid = parseParts(smbios1).get("uuid");
  return uuid === undefined
    ? {}
    : { smbios1: formatParts(parseParts(target["smbios1"] ?? "").set("uuid", uuid)) };
}

/**
 * Reassigns the disks of the node's holder to its machine, if both exist, and deletes the holder.
 * @throws CastleError infra/preflight, infra/foreign-machine, infra/api-failed
 */
export async function returnDisks(query: ProxmoxQuery, node: CastleNode): Promise<void> {
  const { castle, client, signal } = query;
  const holders = (await listHolders(query)).filter((one) => one.node === node.name);
  const [holder] = holders;
  const machine = holder && (await findMachine(client, node.vmid, signal));
  if (holder === undefined || machine === undefined) return;
  assertNoFaults(checkHolders(holders, machine.host));
  const [held, options] = await Promise.all([
    client.options(holder, "next", signal),
    client.options(machine, "next", signal),
  ]);
  const tags = parseTags(options["tags"]);
  assertOwned(castle.name, { ...machine, tags });
  const [listed, slots] = [readSlotsTag(parseTags(held["tags"])), listOwnDisks(held, holder.vmid)];
  const sources = [...listed, ...slots.filter((slot) => !listed.includes(slot))];
  const chosen = readSlotsTag(tags);
  const free = DATA_SLOTS.filter((slot) => !(slot in options) && ![...sources, ...chosen].includes(slot));
  // The system disk or the cloud-init drive of a new machine may have a disk's slot.
  const targets = sources.map(
    (slot, index) => chosen[index] ?? (slot in options ? known(free.shift()) : slot),
  );
  if (targets.length > chosen.length) {
    const isNew =
      chosen.length === 0 && (await client.status(machine.host, machine.vmid, signal)) === "stopped";
    await configure(query, machine, {
      tags: setSlotsTag(tags, targets),
      ...(isNew && copyUuid(held, options)),
    });
  }
  for (const slot of slots)
    await reassign(query, [holder, slot], [machine, known(targets[sources.indexOf(slot)])]);
  const { digest } = await client.options(holder, "next", signal);
  await assertEmpty(query, holder);
  // The digest covers a transfer to the holder that an interrupted run has left running.
  await deleteHolder(query, holder, digest === undefined ? {} : { digest });
}

/** Deletes all holders with their disks. @throws CastleError infra/host-offline, infra/preflight */
export async function deleteHeldDisks(query: ProxmoxQuery): Promise<void> {
  const holders = await listHolders(query);
  assertMachinesReachable(await query.client.hosts(query.signal), holders);
  for (const { node } of holders) assertNoFaults(checkHolders(holders.filter((one) => one.node === node)));
  for (const holder of holders) await deleteHolder(query, holder, {});
}

/** Proxmox renames a volume before it attaches it, so a transfer that fails in between leaves it in no slot. */
async function assertEmpty({ client, signal }: ProxmoxQuery, holder: Holder): Promise<void> {
  const { vmid, host, node } = holder;
  const extra = await listExtraDisks(client, holder, { report: () => undefined, signal });
  const stray = extra.filter(({ key = "unused" }) => key.startsWith("unused")).map(({ volume }) => volume);
  stray.push(...listOwnDisks(await client.options(holder, "next", signal), vmid));
  if (stray.length === 0) return;
  throw new CastleError("infra/api-failed", {
    message: `VM ${vmid}, which holds the data disks of ${node}, has disks that castle could not reassign: ${stray.join(", ")}`,
    hint: `attach each to the slot that it had, as root on ${host}: qm set ${vmid} --SLOT VOLUME; then run the same command again`,
  });
}

async function deleteHolder(query: ProxmoxQuery, holder: Holder, guard: MachineOptions): Promise<void> {
  await configure(query, holder, { protection: "0", ...guard });
  await query.client.changeHost(holder.host, `qemu/${holder.vmid}`, {
    method: "DELETE",
    signal: query.signal,
  });
}

function configure({ client, signal }: ProxmoxQuery, machine: Machine, form: MachineOptions): Promise<void> {
  return client.changeMachine(machine, { action: "config", form }, signal);
}

type Place = readonly [machine: Machine, slot: string];

/** Copies no data, and keeps the disk's options. */
function reassign(
  { client, signal }: ProxmoxQuery,
  [source, disk]: Place,
  [target, slot]: Place,
): Promise<void> {
  const form = { disk, "target-vmid": String(target.vmid), "target-disk": slot };
  return client.changeMachine(source, { action: "move_disk", form, isSlow: true }, signal);
}
