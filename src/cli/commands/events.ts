import { buildCommand } from "@stricli/core";
import { aliases, fileFlag, type FlagValues, outputFlag, parseWholeNumber, switchFlag } from "../flags.ts";

const eventsFlags = {
  ...fileFlag,
  ...outputFlag,
  follow: switchFlag("Print new events until interrupted"),
  tail: {
    kind: "parsed",
    parse: parseWholeNumber,
    brief: "Number of past events",
    placeholder: "N",
    default: "50",
  },
} as const;

export type EventsFlags = FlagValues<typeof eventsFlags>;

export const eventsCommand = buildCommand({
  docs: {
    brief: "Show events from the nodes and from castle commands",
    fullDescription:
      "Merges the machine events of all nodes with the journals of recent castle commands, in chronological order. A node keeps its events until it restarts. Nodes that do not respond are listed.",
  },
  parameters: { flags: eventsFlags, aliases },
  loader: async () => (await import("./events.run.ts")).listEvents,
});
