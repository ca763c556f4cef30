import { defineCommand } from "../define-command.ts";
import { clusterFlags, defaultFlag, type FlagValues, parseWholeNumber, switchFlag } from "../flags.ts";

const eventsFlags = {
  ...clusterFlags,
  follow: switchFlag("Print new events until interrupted"),
  tail: defaultFlag("N", "Number of past events", parseWholeNumber, "50"),
} as const;

export type EventsFlags = FlagValues<typeof eventsFlags>;

export const eventsCommand = defineCommand({
  brief: "Show events from the nodes and from castle commands",
  fullDescription:
    "Merges the machine events of all nodes with the journals of recent castle commands, in chronological order. A node keeps its events until it restarts. Nodes that do not respond are listed.",
  flags: eventsFlags,
  loader: async () => (await import("./events.run.ts")).listEvents,
});
