import { pid } from "node:process";
import { CastleError } from "../../support/errors/castle-error.ts";
import { openJournal } from "../../support/journal/journal.ts";
import { castleHome } from "../infrastructure/home.ts";
import type { HostContext, SpecFile } from "../context/context.ts";

/** Does work on a cluster with a context whose events are also recorded in the cluster's journal. */
export async function recordRun<Context extends HostContext, T>(
  context: Context,
  { castle, folder }: Pick<SpecFile, "castle" | "folder">,
  verb: string,
  work: (recorded: Context) => Promise<T>,
): Promise<T> {
  const { now, report } = context;
  const home = await castleHome(folder, castle.name);
  const journal = openJournal({ folder: home.journal, verb, castle: castle.name, pid, now });
  const recorded: Context = {
    ...context,
    report: (event) => {
      journal.record(event);
      report(event);
    },
  };
  try {
    const result = await work(recorded);
    journal.end("done");
    return result;
  } catch (error) {
    journal.end("failed", error instanceof CastleError ? `${error.code}: ${error.message}` : String(error));
    throw error;
  }
}
