import type { CastleContext } from "../context/context.ts";
import { assertSecretsCurrent } from "../secrets/current-secrets.ts";
import { openStoreFile } from "../secrets/secret-store.ts";
import { ignoreFailure, isFailure } from "../../support/errors/failure.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import { hasEffect } from "../infrastructure/effects.ts";
import { adoptGeneration, publishGeneration } from "../infrastructure/generation.ts";
import { isCi } from "../../support/ci.ts";
import { recordRecipient } from "../backup/take/recipients.ts";

/** The errors that an outdated store can cause later, if the nodes were off when it was checked. */
const SYMPTOMS = new Set([
  "lifecycle/foreign-node",
  "lifecycle/timed-out",
  "talos/refused",
  "kubernetes/unreachable",
]);

/**
 * How much of the secret store a change needs.
 * - "current": the newest store, whose credentials the nodes accept.
 * - "stored": the newest store. `down` also deletes nodes that refuse its credentials.
 * - "access": a talosconfig and a kubeconfig that work. `start` may have to start the Git server with the newest store.
 * - "none": `stop` shuts the machines down with whatever it has.
 */
export type SecretNeeds = "current" | "stored" | "access" | "none";

/** Brings the store's file, its history and the hypervisor's record up to date around a change. */
export async function withSavedSecrets<T>(
  context: CastleContext,
  run: CastleRun,
  needs: SecretNeeds | undefined,
  apply: () => Promise<T>,
): Promise<T> {
  if (needs === "none") return apply();
  const { castle, store, report, effects = [] } = run;
  const explain = async (error: unknown) => {
    if (isFailure(error) && SYMPTOMS.has(error.code) && hasEffect(effects, "start"))
      await checkStore(context, needs, () => assertSecretsCurrent(context, run));
    throw error;
  };
  if (needs === "access") return apply().catch(explain);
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

/** Runs a check of the store. Its failure is only a warning for a change that needs nothing but access. */
export async function checkStore(
  { report }: CastleContext,
  needs: SecretNeeds | undefined,
  check: () => Promise<void>,
): Promise<void> {
  if (needs === "none") return;
  await check().catch((error: unknown) => {
    if (needs !== "access" || !isFailure(error) || !error.code.startsWith("secrets/")) throw error;
    report({ type: "warning", message: error.message, hint: error.hint ?? "castle secrets recover" });
  });
}
