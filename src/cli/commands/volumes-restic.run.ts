import { findRestic } from "../../cluster/tools/programs.ts";
import { withResticEnvironment } from "../../features/volumes/restic-environment.ts";
import type { FileFlags } from "../flags.ts";
import { createClusterCommand } from "../cluster-command.ts";
import { runTool } from "./tools.run.ts";

export const runRestic = createClusterCommand(
  async (context, { from }: FileFlags & { readonly from?: string }, ...args: readonly string[]) => {
    return withResticEnvironment(context, from, async (env, flags) =>
      runTool(context, await findRestic(context), [...flags, ...args], env),
    );
  },
);
