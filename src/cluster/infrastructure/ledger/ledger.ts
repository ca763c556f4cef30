import { readFile } from "node:fs/promises";
import { z } from "zod";
import type { Infer } from "../../../support/documents.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import type { Castle, CastleNode } from "../../../spec/castle.ts";
import { writeFileAtomic } from "../../../support/write-file.ts";
import { parseJson } from "../../../support/json.ts";
import { quoteForShell } from "../../../support/quote.ts";
import type { CastleHome } from "../home.ts";
import { API_PORT, apiAddress, apiEndpoint } from "../../../spec/control-planes.ts";

const leaseShape = z.object({
  name: z.string(),
  role: z.enum(["controlplane", "worker"]),
  address: z.string(),
  mac: z.string(),
  vmid: z.int(),
});

const unfinishedShape = z.discriminatedUnion("verb", [
  // A node that is being removed.
  z.object({ verb: z.literal("replace"), node: z.string() }),
  z.object({
    verb: z.literal("scale"),
    controlPlanes: z.int(),
    workers: z.int(),
    /** The other pools that change. */
    pools: z.record(z.string(), z.int()).optional(),
    prune: z.boolean().optional(),
    leaving: z.array(z.string()),
  }),
  // A node that is being wiped because its etcd data is useless.
  z.object({ verb: z.literal("ghosts"), node: z.string() }),
]);

const ledgerShape = z.object({
  leases: z.array(leaseShape),
  /** `since` is ISO 8601, UTC. */
  quarantine: z.array(leaseShape.extend({ since: z.string() })),
  /** The address of the API; undefined: the cluster is not created. */
  vip: z.string().optional(),
  /** network.endpoint, if the cluster has one. */
  endpoint: z.string().optional(),
  unfinished: unfinishedShape.optional(),
  /** castle.yaml comes from a backup, and the cluster is not up yet: the arguments of `castle restore`. */
  awaitedRestore: z.string().optional(),
  /** Names of removed nodes whose new machines are not created yet. */
  missing: z.array(z.string()).default([]),
  /** The newest last. Undoing an edit restores the exact text that its author wrote. */
  edits: z.array(z.object({ before: z.string(), after: z.string() })).optional(),
});

/** The current and former assignments of names, addresses, MACs and VM IDs to nodes. */
export type Ledger = Infer<typeof ledgerShape>;
/** The identifiers that are exclusive to one node. */
export type Lease = Infer<typeof leaseShape>;
/** The lease of a removed node. It must not be reused while another machine could be mistaken for that node. */
export type QuarantinedLease = Ledger["quarantine"][number];
/** An operation that was started, so that the next run after an interruption knows what is half done. */
export type UnfinishedOperation = Infer<typeof unfinishedShape>;
/** One edit of castle.yaml that castle made. */
export type SpecChange = NonNullable<Ledger["edits"]>[number];

export const EMPTY_LEDGER: Ledger = { leases: [], quarantine: [], missing: [] };

export function toLease({ name, role, address, mac, vmid }: CastleNode): Lease {
  return { name, role, address, mac, vmid };
}

/** The unfinished operation that blocks others, because a node in castle.yaml is partially removed. */
export function findInterrupted(
  { unfinished }: Pick<Ledger, "unfinished">,
  { nodes }: Pick<Castle, "nodes">,
): UnfinishedOperation | undefined {
  if (unfinished === undefined) return undefined;
  const going = affectedNodes(unfinished);
  return nodes.some(({ name }) => going.includes(name)) ? unfinished : undefined;
}

function affectedNodes(unfinished: UnfinishedOperation): readonly string[] {
  switch (unfinished.verb) {
    case "replace":
    case "ghosts":
      return [unfinished.node];
    case "scale":
      return unfinished.leaving;
    default:
      return unfinished satisfies never;
  }
}

/** The ledger after a node was removed completely: it blocks nothing anymore, and the next `up` creates the node. */
export function markRemoved(ledger: Ledger, node: string): Ledger {
  return { ...setUnfinished(ledger, undefined), missing: [...new Set([...ledger.missing, node])] };
}

/** The ledger after `up`: no operation is unfinished, and addresses in use leave the quarantine. */
export function recordCompletion(
  { quarantine, unfinished: _done, awaitedRestore: _over, ...ledger }: Ledger,
  { network, nodes }: Castle,
): Ledger {
  const leases = nodes.map(toLease);
  const held = new Set(leases.map(({ address }) => address));
  return {
    ...ledger,
    leases,
    missing: [],
    vip: apiAddress({ network, nodes }),
    endpoint: network.endpoint,
    quarantine: quarantine.filter(({ address }) => !held.has(address)),
  };
}

/** The ledger after these nodes were removed; only a control plane's address can cause a ghost in etcd. */
export function quarantineNodes(ledger: Ledger, gone: readonly CastleNode[], since: string): Ledger {
  const names = new Set(gone.map(({ name }) => name));
  const added = gone
    .filter(({ role }) => role === "controlplane")
    .map((node) => ({ ...toLease(node), since }));
  const addresses = new Set(added.map(({ address }) => address));
  return {
    ...ledger,
    leases: ledger.leases.filter(({ name }) => !names.has(name)),
    missing: ledger.missing.filter((name) => !names.has(name)),
    quarantine: [...ledger.quarantine.filter(({ address }) => !addresses.has(address)), ...added],
  };
}

/**
 * The ledger of a cluster whose nodes are all empty: the VIP is free, no address is remembered anywhere, and no
 * operation is unfinished. The machines keep their addresses.
 */
export function clearLedger({ vip: _free, unfinished: _over, ...ledger }: Ledger): Ledger {
  return { ...ledger, quarantine: [], missing: [] };
}

/**
 * The ledger after these machines were deleted: their nodes may get any address, and with the last of them the VIP is
 * free too.
 */
export function releaseLeases({ vip, ...ledger }: Ledger, gone: readonly Lease[]): Ledger {
  const names = new Set(gone.map(({ name }) => name));
  const leases = ledger.leases.filter(({ name }) => !names.has(name));
  return { ...ledger, leases, ...(leases.length === 0 ? {} : { vip }) };
}

export interface ChangedAddress {
  readonly who: string;
  /** Its current address. */
  readonly from: string;
  /** Its address in castle.yaml. */
  readonly to: string;
}

/** The addresses that differ between the cluster and castle.yaml. */
export function findChangedAddresses(
  { leases, vip, endpoint }: Ledger,
  { network, nodes }: Pick<Castle, "network" | "nodes">,
): readonly ChangedAddress[] {
  const hasVip = network.vip !== undefined && !leases.some(({ address }) => address === vip);
  const places = [
    (endpoint ?? network.endpoint) === undefined
      ? { who: hasVip ? "the VIP" : "the Kubernetes API", from: vip, to: apiAddress({ network, nodes }) }
      : {
          who: "the Kubernetes API",
          from: vip && (endpoint ?? `https://${vip}:${API_PORT}`),
          to: apiEndpoint({ network, nodes }),
        },
    ...nodes.map(({ name, address }) => ({
      who: name,
      from: leases.find((lease) => lease.name === name)?.address,
      to: address,
    })),
  ];
  return places.flatMap(({ who, from, to }) =>
    from === undefined || from === to ? [] : [{ who, from, to }],
  );
}

export function setUnfinished(ledger: Ledger, unfinished: UnfinishedOperation | undefined): Ledger {
  const { unfinished: _before, ...rest } = ledger;
  return unfinished === undefined ? rest : { ...rest, unfinished };
}

/** The addresses in quarantine that these nodes would use. */
export function findQuarantined(
  { quarantine }: Ledger,
  nodes: readonly CastleNode[],
): readonly QuarantinedLease[] {
  return quarantine.filter(({ address }) => nodes.some((node) => node.address === address));
}

export function liftQuarantine(ledger: Ledger, forgotten: readonly QuarantinedLease[]): Ledger {
  const addresses = new Set(forgotten.map(({ address }) => address));
  return { ...ledger, quarantine: ledger.quarantine.filter(({ address }) => !addresses.has(address)) };
}

/** Older edits are dropped. */
const MAX_EDITS = 8;

/**
 * Records an edit of castle.yaml, before it is written. The same edit, repeated after an interruption, is recorded
 * once.
 */
export function recordEdit(ledger: Ledger, change: SpecChange): Ledger {
  const others = (ledger.edits ?? []).filter(
    ({ before, after }) => before !== change.before || after !== change.after,
  );
  return { ...ledger, edits: [...others, change].slice(-MAX_EDITS) };
}

/** The former texts of castle.yaml, before castle's own edits led to this one, the newest first. */
export function previousTexts({ edits = [] }: Pick<Ledger, "edits">, text: string): readonly string[] {
  const former: string[] = [];
  let now = text;
  for (const { before, after } of edits.toReversed()) {
    if (after !== now) continue;
    former.push(before);
    now = before;
  }
  return former;
}

const fileShape = z.object({ version: z.literal(1), ...ledgerShape.shape });

/**
 * Reads the cluster's ledger. A missing file counts as empty, and etcd, discovery and Kubernetes are queried instead.
 * @throws CastleError lifecycle/unfinished if it cannot be read
 */
export async function readLedger({ ledger }: Pick<CastleHome, "ledger">): Promise<Ledger> {
  const unreadableError = (cause: string, fix: string) =>
    new CastleError("lifecycle/unfinished", {
      message: `${ledger} cannot be read (${cause}), so the removal of a node may be unfinished`,
      hint: `${fix}. To go on without the file: mv ${quoteForShell(ledger)} ${quoteForShell(`${ledger}.old`)}; castle events then shows the last operation, and castle ghosts what it has left`,
    });
  const text = await readFile(ledger, "utf8").catch(({ code = "" }: NodeJS.ErrnoException) => {
    if (code === "ENOENT" || code === "ENOTDIR") return undefined;
    throw unreadableError(code, "run castle as the user who created the cluster");
  });
  if (text === undefined) return EMPTY_LEDGER;
  const parsed = fileShape.safeParse(parseJson(text));
  if (!parsed.success) throw unreadableError("not a ledger", "update castle if a newer one has written it");
  const { version: _version, ...found } = parsed.data;
  return found;
}

export async function writeLedger({ ledger }: Pick<CastleHome, "ledger">, content: Ledger): Promise<void> {
  await writeFileAtomic(ledger, `${JSON.stringify({ version: 1, ...content }, undefined, 2)}\n`);
}

/** Reads, changes and writes the ledger; the cluster's lock keeps other processes out meanwhile. */
export async function changeLedger(
  home: Pick<CastleHome, "ledger">,
  change: (ledger: Ledger) => Ledger,
): Promise<void> {
  const before = await readLedger(home);
  await writeLedger(home, change(before));
}
