import type { CastleContext } from "../context/context.ts";
import { openSecretStore } from "../secrets/secret-store.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import { type Effect, type ShownPlan, hasEffect, isDestructive } from "../infrastructure/effects.ts";
import type { SecretName } from "../../formats/secrets/names.ts";
import { saveLiterals } from "../../clients/secrets/values.ts";
import { describeValues, getLiterals, hasAssumedTemplates, listVariables } from "../../spec/values.ts";

/** With these, a node may get a configuration that is rendered from the patches. An upgrade may have to create a node. */
const RENDERING = ["reconcile", "join", "upgrade", "repair-members"] as const;

/** What a plan does with the placeholders in castle.yaml. */
export async function reviewValues(
  context: CastleContext,
  run: CastleRun | undefined,
  planned: readonly Effect[],
): Promise<Omit<ShownPlan, "refusals">> {
  if (!hasEffect(planned, ...RENDERING)) return { effects: [], notes: [] };
  const { castle } = context;
  const store = run?.store ?? openSecretStore(context);
  // Without a lab, a preview needs no store. The plan is made again under the lock.
  const get = (name: SecretName) =>
    run === undefined ? store.get(name).catch(ignoreFailure) : store.get(name);
  const isNew = getLiterals(castle.files)?.lacksStore === true && (await get("talosconfig")) === undefined;
  const effects: Effect[] = hasAssumedTemplates(castle) && !isNew ? [{ kind: "assume-placeholders" }] : [];
  const described = describeValues(castle);
  const notes = [...described.notes];
  for (const { name, text, backedUp } of listVariables(castle)) {
    const stored = (await get(`value-${name}`)) ?? backedUp;
    if (stored === undefined || stored.reveal() === text.reveal()) continue;
    effects.push({ kind: "replace-value", name });
    notes.push(
      `${name} in the environment differs from the stored value, which castle keeps as ${name}-former-TIME. To use the stored value: unset ${name}`,
    );
  }
  return { ...described, effects, notes };
}

/** The nodes show which placeholders are text only until they are wiped. A restore has to fill the store first. */
export async function saveLiteralsBeforeLoss(run: CastleRun, effects: readonly Effect[]): Promise<void> {
  const isSettled = !hasAssumedTemplates(run.castle) || hasEffect(effects, "assume-placeholders");
  if (!isSettled || !effects.some(isDestructive) || hasEffect(effects, "restore-etcd")) return;
  // Without a talosconfig, no node was asked.
  if ((await run.store.get("talosconfig").catch(ignoreFailure)) !== undefined) await saveLiterals(run);
}
