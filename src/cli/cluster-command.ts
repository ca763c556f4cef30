import type { SpecFile } from "../cluster/context/context.ts";
import { loadCastle } from "../cluster/config/spec-file.ts";
import type { Context } from "./context.ts";
import type { FileFlags } from "./flags.ts";
import { type CommandResult, createCommand } from "./output.ts";

/** As `createCommand`, with the cluster of `-f FILE` in the context. */
export function createClusterCommand<Flags extends FileFlags, Args extends readonly unknown[]>(
  work: (context: Context & SpecFile, flags: Flags, ...args: Args) => Promise<CommandResult>,
): (flags: Flags, ...args: Args) => Promise<void> {
  return createCommand<Flags, Args>(async (context, flags, ...args) =>
    work(await loadCastle(context, flags.file), flags, ...args),
  );
}
