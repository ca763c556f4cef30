import { readFile } from "node:fs/promises";
import { CastleError } from "../../../support/errors/castle-error.ts";
import type { Castle, CastleNode } from "../../../spec/castle.ts";
import { writeFileAtomic } from "../../../support/write-file.ts";
import { quoteForShell } from "../../../support/quote.ts";
import type { CastleHome } from "../../../formats/home/paths.ts";
import { API_PORT, apiAddress, apiEndpoint } from "../../../spec/control-planes.ts";
import {
  type Ledger,
  type Lease,
  type QuarantinedLease,
  type UnfinishedOperation,
  type SpecChange,
  formatLedger,
  parseLedger,
} from "../../../formats/home/ledger.ts";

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
  const parsed = parseLedger(text);
  if (parsed === undefined)
    throw unreadableError("not a ledger", "update castle if a newer one has written it");
  return parsed;
}

export async function writeLedger({ ledger }: Pick<CastleHome, "ledger">, content: Ledger): Promise<void> {
  await writeFileAtomic(ledger, formatLedger(content));
}

/** Reads, changes and writes the ledger; the cluster's lock keeps other processes out meanwhile. */
export async function changeLedger(
  home: Pick<CastleHome, "ledger">,
  change: (ledger: Ledger) => Ledger,
): Promise<void> {
  const before = await readLedger(home);
  await writeLedger(home, change(before));
}
