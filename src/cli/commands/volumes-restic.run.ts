import { openBackupStorage } from "../../context/backups.ts";
import { findRestic } from "../../context/programs.ts";
import { openSecretStore } from "../../context/secret-store.ts";
import { loadCastle } from "../../context/spec-file.ts";
import { CastleError } from "../../errors/castle-error.ts";
import { readFormerKeys } from "../../secrets/former-keys.ts";
import { localResticEnvironment, selectKey } from "../../volumes/repository.ts";
import type { FileFlags } from "../flags.ts";
import { createCommand } from "../output.ts";
import { runTool } from "./tools.run.ts";

export const runRestic = createCommand(
  async (context, { file, from }: FileFlags & { readonly from?: string }, ...args: readonly string[]) => {
    const castleContext = await loadCastle(context, file);
    const storage = openBackupStorage(castleContext, from);
    const store = openSecretStore(castleContext);
    const stored = await store.get("volumes-key");
    if (stored === undefined) {
      throw new CastleError("backup/not-found", {
        message: `${store.description} has no key for volume backups`,
        hint: "castle backup creates it, or recovers it from an earlier backup",
      });
    }
    const place = { storage, castle: castleContext.castle.name };
    const key = await selectKey(place, [stored, ...(await readFormerKeys(store, "former-volumes-keys"))]);
    const env = Object.fromEntries(
      Object.entries(localResticEnvironment({ ...place, key })).map(([name, value]) => [
        name,
        typeof value === "string" ? value : value.reveal(),
      ]),
    );
    return runTool(context, await findRestic(context), args, env);
  },
);
