import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { CastleError } from "../../support/errors/castle-error.ts";

export interface RotationPlan {
  /** An earlier run was interrupted, and this one finishes it. */
  readonly resumes: boolean;
  /** Each completes "This will …". Empty: there is nothing to do, as the notes explain. */
  readonly steps: readonly string[];
  /** What the user has to know or do, such as what the old credential still opens. */
  readonly notes: readonly string[];
  /** What the user has to know before agreeing. */
  readonly warnings?: readonly string[];
}

/** Replaces one credential: trusts the new one, uses it, and drops the old one. */
export interface Rotation {
  /** It changes the GitOps repository or what Flux runs with, and needs `run.platform`. */
  readonly changesPlatform?: true;
  /** The new credential reaches the cluster through the Kubernetes API. */
  readonly needsApi?: true;
  /** It changes every node, so none may be in maintenance. */
  readonly needsAllNodes?: true;
  /** Only reads. @param run undefined if the cluster's lab is not running */
  plan(context: CastleContext, run: CastleRun | undefined): Promise<RotationPlan>;
  /**
   * Runs with the cluster's lock. It saves the new secret before it uses it, and resumes after a kill at any moment.
   * @returns notes for the user
   */
  apply(context: CastleContext, run: CastleRun): Promise<readonly string[]>;
}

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

/** Returns a reminder to commit the store's file, because other checkouts would keep using the old secrets. */
export function remindToCommit({
  castle: { name, secrets },
}: Pick<CastleContext, "castle">): readonly string[] {
  return secrets?.kind === "infisical" ? [] : [`Commit ${name}.secrets.age, and update your other checkouts`];
}
