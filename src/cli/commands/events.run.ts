import type { CastleContext } from "../../cluster/context/context.ts";
import { findInfrastructure } from "../../cluster/context/infrastructure.ts";
import { openSecretStore } from "../../cluster/context/secret-store.ts";
import { loadCastle } from "../../cluster/context/spec-file.ts";
import { readJournal } from "../../support/journal/journal.ts";
import { homeOf } from "../../cluster/infrastructure/home.ts";
import { NodeClients } from "../../cluster/infrastructure/node-clients.ts";
import {
  type CastleEvent,
  followNodeEvents,
  journalEvents,
  nodeEvents,
  sortEvents,
} from "../../features/status/events.ts";
import { readCredentials } from "../../clients/talos/talosconfig.ts";
import type { FileFlags, OutputFlags } from "../flags.ts";
import { assertNoJsonWithFollow, createCommand } from "../output.ts";

/** The latest runs of castle whose journals are included. */
const MAX_JOURNAL_RUNS = 5;

interface EventsFlags extends FileFlags, OutputFlags {
  readonly follow: boolean;
  readonly tail: number;
}

/** Prints past events; with `follow` also new ones, until castle is interrupted. */
export const listEvents = createCommand(async (context, { file, output, follow, tail }: EventsFlags) => {
  if (follow) assertNoJsonWithFollow(output);
  const castleContext = await loadCastle(context, file);
  const { castle, folder, signal, process } = castleContext;
  const home = homeOf(folder, castle.name);
  const clients = await openNodeClients(castleContext);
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
    const silent = pasts.flatMap(({ node, past }) => (past === undefined ? [node.name] : []));
    const text = [...events.map(eventLine), ...silentNodesLine(silent)].join("\n");
    if (!follow || clients === undefined) {
      return { kind: "CastleEvents", data: { castle: castle.name, silent, events }, text };
    }
    if (text !== "") process.stdout.write(`${text}\n`);
    const print = (event: CastleEvent) => process.stdout.write(`${eventLine(event)}\n`);
    await Promise.all(
      pasts.map(({ node, past }) =>
        followNodeEvents(clients, node, { after: past?.last, signal, onEvent: print }),
      ),
    );
    return { kind: "Passed" };
  } finally {
    clients?.close();
  }
});

/** Undefined if the cluster was never created or its lab is not up: then only the journal has events. */
async function openNodeClients(context: CastleContext): Promise<NodeClients | undefined> {
  const [infrastructure, talosconfig] = await Promise.all([
    findInfrastructure(context),
    openSecretStore(context).get("talosconfig"),
  ]);
  if (infrastructure === undefined || talosconfig === undefined) return undefined;
  return new NodeClients({ infrastructure }, readCredentials(talosconfig));
}

function eventLine({ at, from, text }: CastleEvent): string {
  return `${at.replace("T", " ").replace(/(\.000)?Z$/, "")}  ${from.padEnd(16)}  ${text}`;
}

function silentNodesLine(silent: readonly string[]): readonly string[] {
  return silent.length === 0
    ? []
    : [`! no events from ${silent.join(", ")}: not responding, or not created yet`];
}
