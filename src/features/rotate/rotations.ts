import type { ChangeFlags } from "../../cluster/change/change.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { authorityRotations } from "./ca/rotation.ts";
import { ageIdentityRotation } from "./age-identity.ts";
import { gitRotation } from "./flux/git.ts";
import type { Rotation } from "./rotation.ts";
import { s3Rotation } from "./s3.ts";
import { sopsKeyRotation } from "./flux/sops-key.ts";
import { volumeBackupKeyRotation } from "./volume-backup-key.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { affectNodes, type Effect } from "../../cluster/infrastructure/effects.ts";
import { runChange } from "../../cluster/change/run-change.ts";
import { assertDurable, createRotationStore, type KeyLossFlags } from "./durable.ts";
import { readServerVersion } from "../../clients/kubernetes/model/read.ts";
import { withApi } from "./progress.ts";

const ROTATIONS = new Map(
  Object.entries({
    ...authorityRotations,
    "age-identity": ageIdentityRotation,
    "volume-backup-key": volumeBackupKeyRotation,
    "sops-key": sopsKeyRotation,
    git: gitRotation,
    s3: s3Rotation,
  }),
);

/** @throws CastleError command/usage */
export function findRotation(credential: string): Rotation {
  const rotation = ROTATIONS.get(credential);
  if (rotation !== undefined) return rotation;
  throw new CastleError("command/usage", {
    message: `castle cannot rotate ${JSON.stringify(credential.slice(0, 40))}`,
    hint: `specify one of ${[...ROTATIONS.keys()].join(", ")}`,
  });
}

/** `castle rotate`. @throws CastleError command/usage, lifecycle/needs-yes */
export function runRotation(context: CastleContext, flags: ChangeFlags & KeyLossFlags, credential: string) {
  const rotation = findRotation(credential);
  const planRotation = async (run?: CastleRun) => {
    // Its plan would first ask for a file to save the key in, which does not help a CI job.
    if (rotation === ageIdentityRotation) await assertDurable(context, flags, credential);
    const { steps, resumes, notes: advice, warnings: notes = [] } = await rotation.plan(context, run);
    if (steps.length > 0) await assertDurable(context, flags, credential);
    if (steps.length > 0 && run !== undefined && rotation.needsApi)
      await withApi(run, (api) => readServerVersion(api, { signal: run.signal }));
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
