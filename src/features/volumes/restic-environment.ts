import { revealVariables, withResticAccess } from "../../cluster/backup/volumes/local-restic.ts";
import { openWithStore } from "../../cluster/backup/volumes/repository.ts";
import { openBackupStorage } from "../../cluster/backup/open-storage.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { openSecretStore } from "../../cluster/secrets/secret-store.ts";

/** Gives `work` the variables and flags with which restic on this machine opens the repository. They include its key. */
export async function withResticEnvironment<T>(
  context: CastleContext,
  from: string | undefined,
  work: (env: Record<string, string>, flags: readonly string[]) => Promise<T>,
): Promise<T> {
  const place = { storage: openBackupStorage(context, from), castle: context.castle.name };
  const repository = await openWithStore(openSecretStore(context), place);
  return withResticAccess(repository, (access) => work(revealVariables(access), access.flags));
}
