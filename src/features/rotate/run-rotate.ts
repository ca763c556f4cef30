import type { ChangeFlags, ChangeOutcome } from "../../cluster/change/change.ts";
import { ageIdentityRotation } from "./age-identity.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { affectNodes, type Effect } from "../../cluster/infrastructure/effects.ts";
import { runChange } from "../../cluster/change/run-change.ts";
import {
  assertDurable,
  createRotationStore,
  type KeyLossFlags,
} from "../../cluster/secrets/durable-store.ts";
import { readServerVersion } from "../../clients/kubernetes/model/read.ts";
import { findRotation } from "./rotations.ts";
import { withClusterApi } from "../../cluster/infrastructure/cluster-access.ts";
import type { ChangePlan } from "../../cluster/plan/change-plan.ts";

export interface PlannedRotation extends ChangePlan {
  readonly steps: readonly string[];
  /** An interrupted rotation is finished. */
  readonly resumes: boolean;
  readonly advice: readonly string[];
  readonly notes: readonly string[];
  /** Completes "This will …". */
  readonly what: string;
  readonly isEmpty: boolean;
}

/** `castle rotate`. @throws CastleError command/usage, lifecycle/needs-yes */
export function runRotate(
  context: CastleContext,
  flags: ChangeFlags & KeyLossFlags,
  credential: string,
): Promise<ChangeOutcome<PlannedRotation, readonly string[]>> {
  const rotation = findRotation(credential);
  const planRotation = async (run?: CastleRun) => {
    // Its plan would first ask for a file to save the key in, which does not help a CI job.
    if (rotation === ageIdentityRotation) await assertDurable(context, flags, credential);
    const { steps, resumes, notes: advice, warnings: notes = [] } = await rotation.plan(context, run);
    if (steps.length > 0) await assertDurable(context, flags, credential);
    if (steps.length > 0 && run !== undefined && rotation.needsApi)
      await withClusterApi(run, (api) => readServerVersion(api, { signal: run.signal }));
    const what = `${resumes ? "finish the rotation of" : "rotate"} ${credential} of cluster ${context.castle.name}`;
    const effects: readonly Effect[] = steps.length === 0 ? [] : [{ kind: "rotate" }];
    const question = steps.length === 0 ? undefined : `${what} (${steps.join("; ")})`;
    return { steps, resumes, advice, notes, what, effects, question, isEmpty: steps.length === 0 };
  };
  return runChange(context, flags, {
    verb: "rotate",
    overwrite: rotation.changesPlatform ? false : undefined,
    effects: affectNodes("configure", rotation.needsAllNodes ? context.castle.nodes : []),
    plan: planRotation,
    planWithoutLab: planRotation,
    apply: (run) =>
      rotation.apply(
        { ...context, report: run.report, signal: run.signal },
        { ...run, store: createRotationStore(context, run, flags, `rotate ${credential}`) },
      ),
  });
}
