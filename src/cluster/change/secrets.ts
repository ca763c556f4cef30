import type { CastleContext } from "../context/context.ts";
import { assertSecretsCurrent } from "../context/current-secrets.ts";
import { openStoreFile } from "../context/secret-store.ts";
import { ignoreFailure, isFailure } from "../../support/errors/failure.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import { hasEffect } from "../infrastructure/effects.ts";
import { adoptGeneration, publishGeneration } from "../infrastructure/generation.ts";
import { isCi } from "../../support/ci.ts";
import { recordRecipient } from "../context/recipients.ts";

/** The errors with which a command meets nodes that were off when the store was checked. */
const SYMPTOMS = new Set([
  "lifecycle/foreign-node",
  "lifecycle/timed-out",
  "talos/refused",
  "kubernetes/unreachable",
]);

interface Needs {
  readonly needsOnlyAccess?: boolean;
}

/** Brings the store's file, its history and the hypervisor's record up to date around a change. */
export async function withSavedSecrets<T>(
  context: CastleContext,
  run: CastleRun,
  needs: Needs,
  apply: () => Promise<T>,
): Promise<T> {
  const { castle, store, report, effects = [] } = run;
  const explain = async (error: unknown) => {
    if (isFailure(error) && SYMPTOMS.has(error.code) && hasEffect(effects, "start"))
      await checkStore(context, needs, assertSecretsCurrent(context, run));
    throw error;
  };
  if (needs.needsOnlyAccess) return apply().catch(explain);
  const file = openStoreFile(context);
  await file?.sync();
  const isNew = (await store.get("talosconfig").catch(ignoreFailure)) === undefined;
  if (isNew && hasEffect(effects, "take-over")) await adoptGeneration(run);
  // A rotation may have been killed between its write and this.
  if (!isNew) await publishGeneration(run).catch(ignoreFailure);
  const isManaging = hasEffect(effects, "reconcile", "take-over");
  if (isNew && isManaging && file !== undefined && isCi(context.env) && castle.hypervisor.kind !== "lab") {
    const hint = `push ${castle.name}.secrets.age and save the age identity, even if the job fails`;
    report({
      type: "warning",
      message: "The secrets of this cluster are created on the disk of a CI job",
      hint,
    });
  }
  const result = await apply().catch(explain);
  if (isManaging) await recordRecipient(context, store, isNew && !isCi(context.env));
  return result;
}

/** The current store may be on a Git server that runs in the cluster, so starting that needs only its credentials. */
export async function checkStore(
  { report }: CastleContext,
  { needsOnlyAccess }: Needs,
  check: Promise<void>,
): Promise<void> {
  await check.catch((error: unknown) => {
    if (!needsOnlyAccess || !isFailure(error) || !error.code.startsWith("secrets/")) throw error;
    report({ type: "warning", message: error.message, hint: error.hint ?? "castle secrets recover" });
  });
}
