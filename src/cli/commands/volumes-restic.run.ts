import { openBackupStorage } from "../../context/backups.ts";
import { findRestic } from "../../context/programs.ts";
import { openSecretStore } from "../../context/secret-store.ts";
import { loadCastle } from "../../context/spec-file.ts";
import { CastleError } from "../../errors/castle-error.ts";
import { resticEnvironment } from "../../volumes/repository.ts";
import type { FileFlags } from "../flags.ts";
import { createCommand } from "../output.ts";
import { runTool } from "./tools.run.ts";

export const runRestic = createCommand(
  async (context, { file, from }: FileFlags & { readonly from?: string }, ...args: readonly string[]) => {
    const castleContext = await loadCastle(context, file);
    const storage = openBackupStorage(castleContext, from);
    const store = openSecretStore(castleContext);
    const key = await store.get("volumes-key");
    if (key === undefined) {
      throw new CastleError("backup/not-found", {
        message: `${store.description} has no key for volume backups`,
        hint: "castle backup creates it, or recovers it from an earlier backup",
      });
    }
    const variables = Object.entries(resticEnvironment({ storage, castle: castleContext.castle.name, key }));
    const env = {
      // The user's settings for another repository would take precedence.
      RESTIC_PASSWORD_FILE: "",
      RESTIC_PASSWORD_COMMAND: "",
      RESTIC_REPOSITORY_FILE: "",
      ...Object.fromEntries(
        variables.map(([name, value]) => [name, typeof value === "string" ? value : value.reveal()]),
      ),
    };
    return runTool(context, await findRestic(context), args, env);
  },
);
