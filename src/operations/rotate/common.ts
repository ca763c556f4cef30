import { CastleError } from "../../errors/castle-error.ts";
import type { CastleRun } from "../../lifecycle/castle-run.ts";
import type { CastleContext } from "../../context/context.ts";
import type { RotationPlan } from "./rotation.ts";

/** The plan for a credential that the cluster does not use, or that has no replacement. */
export function planNothing(...notes: readonly string[]): RotationPlan {
  return { resumes: false, steps: [], notes };
}

/** @throws CastleError lifecycle/not-raised */
export function requireRun({ castle }: CastleContext, run: CastleRun | undefined): CastleRun {
  if (run !== undefined) return run;
  throw new CastleError("lifecycle/not-raised", {
    message: `The lab of cluster ${castle.name} is not running`,
    hint: "castle up",
  });
}

/** Another checkout would go on with the old secrets. */
export function remindToCommit({ castle: { name, secrets } }: CastleContext): readonly string[] {
  return secrets?.kind === "infisical" ? [] : [`Commit ${name}.secrets.age, and update your other checkouts`];
}
