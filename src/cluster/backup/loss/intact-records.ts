import { ignoreFailure } from "../../../support/errors/failure.ts";
import type { SecretName } from "../../../formats/secrets/names.ts";
import { readSavedProtection } from "../take/protection.ts";
import { readSavedVolumes } from "../restore/external-volumes.ts";
import { listAwaitedClaims } from "../restore/saved-claims.ts";
import { type Effect, hasEffect } from "../../infrastructure/effects.ts";
import { assertGitRecordsIntact } from "../../platform/gitops/git-access.ts";
import type { PlatformRun } from "../../platform/platform-run.ts";

/**
 * Reads the records that the steps of a change need, so that an unreadable one does not stop it halfway. For example,
 * `castle rebuild` would wipe the nodes, and only then find that it cannot read the credentials for Git.
 * @throws CastleError secrets/unreadable
 */
export async function assertRecordsIntact(
  run: Pick<PlatformRun, "castle" | "platform" | "store">,
  { effects }: { readonly effects: readonly Effect[] },
): Promise<void> {
  const { castle, platform } = run;
  // Other checks decide whether the change can do without a store that does not open.
  const store = { get: (name: SecretName) => run.store.get(name).catch(ignoreFailure) };
  await listAwaitedClaims({ store }, undefined);
  await readSavedVolumes({ store });
  if (!hasEffect(effects, "reconcile")) return;
  // An etcd that stays has the schedule's settings too, and `castle up` repairs the store from them.
  if (hasEffect(effects, "delete-etcd", "restore-etcd")) await readSavedProtection(store);
  if (platform !== undefined && castle.gitops?.repository !== undefined)
    await assertGitRecordsIntact(store, { token: platform.gitToken, readToken: platform.gitReadToken });
}
