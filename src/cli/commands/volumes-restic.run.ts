import { findRestic } from "../../cluster/context/programs.ts";
import { loadCastle } from "../../cluster/context/spec-file.ts";
import { withResticEnvironment } from "../../features/volumes/restic-environment.ts";
import type { FileFlags } from "../flags.ts";
import { createCommand } from "../output.ts";
import { runTool } from "./tools.run.ts";

export const runRestic = createCommand(
  async (context, { file, from }: FileFlags & { readonly from?: string }, ...args: readonly string[]) => {
    return withResticEnvironment(await loadCastle(context, file), from, async (env, flags) =>
      runTool(context, await findRestic(context), [...flags, ...args], env),
    );
  },
);
