import type { CastleContext } from "../../cluster/context/context.ts";
import { findInfrastructure } from "../../cluster/hypervisor/infrastructure.ts";
import { openSecretStore } from "../../cluster/secrets/secret-store.ts";
import { readJournal } from "../../support/journal/journal.ts";
import { homeOf } from "../../formats/home/paths.ts";
import { NodeClients } from "../../cluster/infrastructure/node-clients.ts";
import { followNodeEvents, journalEvents, nodeEvents, sortEvents } from "./events.ts";
import { readCredentials } from "../../clients/talos/talosconfig.ts";
import type { CastleEvent } from "./documents.ts";

/** The latest runs of castle whose journals are included. */
const MAX_JOURNAL_RUNS = 5;

export interface PastEvents {
  readonly events: readonly CastleEvent[];
  /** The nodes that did not respond. */
  readonly unreachable: readonly string[];
}

export interface EventsRequest {
  readonly tail: number;
  /** Receives the past events, and then each new one until castle is interrupted. */
  readonly follower?: {
    readonly onPast: (past: PastEvents) => void;
    readonly onEvent: (event: CastleEvent) => void;
  };
}

/** `castle events`. Returns the past events, unless the follower got them. Without credentials, nothing is followed. */
export async function runEvents(
  context: CastleContext,
  { tail, follower }: EventsRequest,
): Promise<PastEvents | undefined> {
  const { castle, folder, signal } = context;
  const home = homeOf(folder, castle.name);
  const clients = await openNodeClients(context);
  try {
    const pasts = await Promise.all(
      castle.nodes.map(async (node) => ({
        node,
        past: clients === undefined ? undefined : await nodeEvents(clients, node, { tail, signal }),
      })),
    );
    const journal = journalEvents(await readJournal(home.journal, MAX_JOURNAL_RUNS));
    const all = sortEvents([...journal, ...pasts.flatMap(({ past }) => past?.events ?? [])]);
    const events = tail === 0 ? [] : all.slice(-tail);
    const unreachable = pasts.flatMap(({ node, past }) => (past === undefined ? [node.name] : []));
    if (follower === undefined || clients === undefined) return { events, unreachable };
    follower.onPast({ events, unreachable });
    await Promise.all(
      pasts.map(({ node, past }) =>
        followNodeEvents(clients, node, { after: past?.last, signal, onEvent: follower.onEvent }),
      ),
    );
    return undefined;
  } finally {
    clients?.close();
  }
}

/** Undefined if the cluster was never created or its lab is not up: then only the journal has events. */
async function openNodeClients(context: CastleContext): Promise<NodeClients | undefined> {
  const [infrastructure, talosconfig] = await Promise.all([
    findInfrastructure(context),
    openSecretStore(context).get("talosconfig"),
  ]);
  if (infrastructure === undefined || talosconfig === undefined) return undefined;
  return new NodeClients({ infrastructure }, readCredentials(talosconfig));
}
