import { localResticEnvironment, openWithStore } from "../../cluster/backup/volumes/repository.ts";
import { openBackupStorage } from "../../cluster/context/backups.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { openSecretStore } from "../../cluster/context/secret-store.ts";

/** The variables with which restic on this machine opens the repository of the volume backups. They include its key. */
export async function readResticEnvironment(
  context: CastleContext,
  from: string | undefined,
): Promise<Record<string, string>> {
  const storage = openBackupStorage(context, from);
  const place = { storage, castle: context.castle.name };
  const repository = await openWithStore(openSecretStore(context), place);
  return Object.fromEntries(
    Object.entries(localResticEnvironment(repository)).map(([name, value]) => [
      name,
      typeof value === "string" ? value : value.reveal(),
    ]),
  );
}
