import { openBackupStorage } from "../../cluster/context/backups.ts";
import { findRestic } from "../../cluster/context/programs.ts";
import { openSecretStore } from "../../cluster/context/secret-store.ts";
import { loadCastle } from "../../cluster/context/spec-file.ts";
import { localResticEnvironment, openWithStore } from "../../cluster/backup/volumes/repository.ts";
import type { FileFlags } from "../flags.ts";
import { createCommand } from "../output.ts";
import { runTool } from "./tools.run.ts";

export const runRestic = createCommand(
  async (context, { file, from }: FileFlags & { readonly from?: string }, ...args: readonly string[]) => {
    const castleContext = await loadCastle(context, file);
    const storage = openBackupStorage(castleContext, from);
    const place = { storage, castle: castleContext.castle.name };
    const repository = await openWithStore(openSecretStore(castleContext), place);
    const env = Object.fromEntries(
      Object.entries(localResticEnvironment(repository)).map(([name, value]) => [
        name,
        typeof value === "string" ? value : value.reveal(),
      ]),
    );
    return runTool(context, await findRestic(context), args, env);
  },
);
