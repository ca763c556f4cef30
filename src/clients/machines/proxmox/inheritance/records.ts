import { isDeepStrictEqual } from "node:util";
import { z } from "zod";
import { isFailure } from "../../../../support/errors/failure.ts";
import type { Report } from "../../../../support/journal/step.ts";
import { hasAdoptedMachine } from "../../../../spec/adoption.ts";
import type { Castle, CastleNode } from "../../../../spec/castle.ts";
import { getLab } from "../../../../spec/lab.ts";
import { Secret } from "../../../../support/secret.ts";
import type { MachineQuery } from "../../provider.ts";
import { listHolders } from "../adopted-disks/inventory.ts";
import { ONBOOT_TAG, JOINING_TAG, PENDING_TAG, UNSHAPED_TAG } from "../../../../formats/proxmox/tags.ts";
import { findOwnMachine, parseTags } from "../ownership.ts";
import type { Guest, MachineOptions, ProxmoxQuery } from "../proxmox-client.ts";
import { adapt } from "./adapt.ts";
import { inheritShape } from "./describe.ts";
import type { NewNode } from "./layout.ts";
import {
  type Api,
  listFilteredCards,
  listMissing,
  type Memberships,
  readMemberships,
} from "./memberships.ts";
import { KINDS, Membership, type Kind, MachineRecord } from "../../../../formats/secrets/machine-records.ts";
import { readIntactRecord } from "../../../secrets/record.ts";
import { omitFields } from "../../../../spec/config-tree.ts";

/** By node name. */
type Records = ReadonlyMap<string, MachineRecord>;

export type InheritanceQuery = ProxmoxQuery & Pick<MachineQuery, "store">;

/** The machine from which a new one inherits. */
export interface Predecessor extends Omit<MachineRecord, "unread">, Pick<Memberships, "unread"> {
  /** The same node, or the sibling of an added one. */
  readonly node: CastleNode;
  /** Undefined: it is known only from its record. */
  readonly guest?: Guest;
}

async function readRecords({ store }: InheritanceQuery): Promise<Records> {
  const records =
    store && (await readIntactRecord(store, "machine-records", z.record(z.string(), MachineRecord)));
  return new Map(Object.entries(records ?? {}));
}

/** Machines can be deleted without the key of the store, so a failure is only a warning. */
async function changeRecords(
  query: InheritanceQuery,
  report: Report,
  change: (records: Records) => Records,
): Promise<void> {
  try {
    const before = await readRecords(query);
    const after = change(before);
    if (!isDeepStrictEqual(before, after))
      await query.store?.put({ "machine-records": new Secret(JSON.stringify(Object.fromEntries(after))) });
  } catch (error) {
    if (!isFailure(error) || query.signal?.aborted === true) throw error;
    report({
      type: "warning",
      message: `The machines' settings in Proxmox were not recorded for new machines: ${error.message}`,
    });
  }
}

/** Only castle changes the other machines of a lab. */
export function mayInherit(castle: Castle, { adopted, declared, metal }: CastleNode): boolean {
  return metal === undefined && (getLab(castle) === undefined || (adopted ?? declared) !== undefined);
}

export interface LiveGuest extends Memberships {
  readonly guest: Guest;
  readonly host: string;
  readonly options: Readonly<Record<string, string>>;
}

/** @param pool that of all new machines, which none has to inherit */
export async function readLive(api: Api, guest: Guest, pool: string | undefined): Promise<LiveGuest> {
  const [options, memberships] = await Promise.all([
    api.client.options(guest, "next", api.signal),
    readMemberships(api, guest.pool === pool ? { ...guest, pool: undefined } : guest),
  ]);
  const onboot = guest.tags.includes(ONBOOT_TAG) && { onboot: "1" };
  const kept: MachineOptions = { ...omitFields(options, "digest", "cipassword"), ...onboot };
  return {
    guest,
    host: guest.host,
    options: kept,
    ...memberships,
  };
}

interface LiveMachine {
  readonly memberships: readonly Membership[];
  readonly node: CastleNode;
  readonly address: string;
  readonly lacksDisks: boolean;
  readonly unread: Memberships["unread"];
  readonly guest: Guest;
  readonly host: string;
  readonly options: Readonly<Record<string, string>>;
}

/** The machines of these nodes that can be read, and are neither half created nor half deleted. */
async function listLive(
  query: InheritanceQuery,
  nodes: readonly CastleNode[],
): Promise<readonly LiveMachine[]> {
  const { castle, connection, client, signal } = query;
  const [hosts, machines, holders] = await Promise.all([
    client.hosts(signal),
    client.machines(signal),
    listHolders(query),
  ]);
  const found = [];
  for (const node of nodes) {
    const guest = findOwnMachine(machines, castle, node);
    if (guest === undefined || hosts.get(guest.host) !== "online" || isUnfinished(guest)) continue;
    const live = await readLive(query, guest, connection.pool);
    found.push({
      ...live,
      memberships: [...live.memberships, ...listFilteredCards(node, live.options)],
      node,
      address: node.address,
      lacksDisks: holders.some((holder) => holder.node === node.name),
    });
  }
  return found;
}

function isUnfinished({ tags, lock = "" }: Guest): boolean {
  return tags.includes(UNSHAPED_TAG) || tags.includes(JOINING_TAG) || /^(create|destroy)/.test(lock);
}

export function listPendingKinds(tags: readonly string[]): readonly Kind[] {
  return KINDS.filter((kind) => tags.includes(PENDING_TAG + kind));
}

/** The record has what the machine does not show, and what is pending. */
function complete(live: LiveMachine, records: Records): Predecessor {
  const record = records.get(live.node.name);
  if (record === undefined) return live;
  const pending = listPendingKinds(parseTags(live.options["tags"]));
  const kinds = new Set([...pending, ...live.unread.flatMap((one) => one.kinds)]);
  // Without the targets, nothing would keep high availability from old replicas.
  if (pending.includes("ha")) kinds.add("replication");
  const hidden = record.memberships
    .filter(({ kind }) => kinds.has(kind))
    .map((one) => adapt(one, record, live));
  const memberships = [...live.memberships, ...listMissing(hidden, live.memberships)];
  return { ...live, ...(live.lacksDisks && { options: record.options ?? live.options }), memberships };
}

/**
 * @param differs whether the next machine of a node that castle created would have other options
 * @returns the machines that were read
 */
export async function recordMachines(
  query: InheritanceQuery,
  nodes: readonly CastleNode[],
  report: Report,
  differs: (old: Predecessor) => boolean = () => false,
): Promise<readonly Predecessor[]> {
  const heirs = nodes.filter((node) => mayInherit(query.castle, node));
  const found = heirs.length === 0 ? [] : await listLive(query, heirs);
  if (found.length === 0) return [];
  let completed: readonly Predecessor[] = found;
  await changeRecords(query, report, (before) => {
    const after = new Map(before);
    completed = found.map((live) => complete(live, before));
    for (const old of completed) {
      const { node, host, address, options, memberships, unread } = old;
      const hasOptions = (node.adopted ?? node.declared) !== undefined || differs(old);
      const optional = { ...(hasOptions && { options }), ...(unread.length > 0 && { unread }) };
      if (hasOptions || memberships.length > 0)
        after.set(node.name, { host, address, memberships, ...optional });
      else after.delete(node.name);
    }
    return after;
  });
  return completed;
}

/** For nodes that leave the cluster: a later node with the same name is another. */
export function forgetMachines(
  query: InheritanceQuery,
  names: readonly string[],
  report: Report,
): Promise<void> {
  return changeRecords(
    query,
    report,
    (records) => new Map([...records].filter(([name]) => !names.includes(name))),
  );
}

/** By node name. */
export async function findPredecessors(
  query: InheritanceQuery,
  nodes: readonly CastleNode[],
): Promise<ReadonlyMap<string, Predecessor>> {
  const heirs = nodes.filter((node) => mayInherit(query.castle, node));
  if (heirs.length === 0) return new Map();
  const listCandidates = (node: CastleNode) => [
    node,
    ...query.castle.nodes.filter(({ name }) => name === node.adopted?.like),
  ];
  const [records, machines] = await Promise.all([
    readRecords(query),
    listLive(query, [...new Set(heirs.flatMap(listCandidates))]),
  ]);
  const find = (node: CastleNode): Predecessor[] => {
    const [live, record] = [machines.find((one) => one.node === node), records.get(node.name)];
    if (live !== undefined) return [complete(live, records)];
    return record === undefined ? [] : [{ ...record, node, unread: record.unread ?? [] }];
  };
  return new Map(
    heirs.flatMap((node) =>
      listCandidates(node)
        .flatMap(find)
        .slice(0, 1)
        .map((old) => [node.name, old] as const),
    ),
  );
}

export function inheritFrom(castle: Castle, node: CastleNode, old: Predecessor | undefined): NewNode {
  const shaped = inheritShape(castle, node, old?.options && { node: old.node, options: old.options });
  if (old === undefined || old.memberships.length === 0) return shaped;
  const pendingTags =
    old.node.name === node.name ? old.memberships.map(({ kind }) => PENDING_TAG + kind) : [];
  return { ...shaped, awaitsMemberships: true, pendingTags };
}

/** The query in which each node that gets a machine, or has an unfinished one, has what it inherits. */
export async function resolveInheritance<Query extends InheritanceQuery>(
  query: Query,
  leaving: readonly CastleNode[] = [],
): Promise<Query> {
  const { castle, client, signal } = query;
  const heirs = castle.nodes.filter((node) => mayInherit(castle, node) && !hasAdoptedMachine(node));
  const staying = (heirs.length === 0 ? [] : await client.machines(signal)).filter(
    (guest) =>
      guest.tags.length > 0 && !isUnfinished(guest) && leaving.every(({ vmid }) => vmid !== guest.vmid),
  );
  const created = heirs.filter((node) => staying.every(({ vmid }) => vmid !== node.vmid));
  const predecessors = await findPredecessors(query, created);
  const nodes = castle.nodes.map((node) =>
    created.includes(node) ? inheritFrom(castle, node, predecessors.get(node.name)) : node,
  );
  return { ...query, castle: { ...castle, nodes } };
}
