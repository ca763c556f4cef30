import { loadCastle } from "../../cluster/config/spec-file.ts";
import { createResult } from "../create-result.ts";
import { assertNoJsonWithFollow, createCommand } from "../output.ts";
import { type PastEvents, runEvents } from "../../features/status/run-events.ts";
import type { CastleEvent } from "../../features/status/documents.ts";
import type { EventsFlags } from "./events.ts";

/** Prints past events; with `follow` also new ones, until castle is interrupted. */
export const listEvents = createCommand(async (context, { file, output, follow, tail }: EventsFlags) => {
  if (follow) assertNoJsonWithFollow(output);
  const castleContext = await loadCastle(context, file);
  const print = (text: string) => text !== "" && context.process.stdout.write(`${text}\n`);
  const follower = {
    onPast: (past: PastEvents) => print(formatPast(past)),
    onEvent: (event: CastleEvent) => print(formatEvent(event)),
  };
  const past = await runEvents(castleContext, { tail, ...(follow && { follower }) });
  if (past === undefined) return { kind: "Passed" };
  return createResult({
    kind: "CastleEvents",
    data: { castle: castleContext.castle.name, silent: past.unreachable, events: past.events },
    text: formatPast(past),
  });
});

function formatEvent({ at, from, text }: CastleEvent): string {
  return `${at.replace("T", " ").replace(/(\.000)?Z$/, "")}  ${from.padEnd(16)}  ${text}`;
}

function formatPast({ events, unreachable }: PastEvents): string {
  const note = `! no events from ${unreachable.join(", ")}: not responding, or not created yet`;
  return [...events.map(formatEvent), ...(unreachable.length === 0 ? [] : [note])].join("\n");
}
