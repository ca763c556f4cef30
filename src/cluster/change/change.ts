import type { Versions } from "../../spec/versions.ts";
import type { CastleError } from "../../support/errors/castle-error.ts";
import type { RecoveryRun } from "../backup/restore/recovery-run.ts";
import type { Confirm } from "../infrastructure/castle-run.ts";
import type { Effect } from "../infrastructure/effects.ts";
import type { OpenedRun, Urgency } from "./change-castle.ts";
import type { ChangePlan } from "../plan/change-plan.ts";
import type { ChangeReview } from "../plan/change-review.ts";
import type { SecretNeeds } from "./secrets.ts";

/** What the user has asked for. */
export interface ChangeFlags {
  readonly dryRun: boolean;
  /** Undefined: the command has no --yes. It then asks only under the lock, and only before it destroys something. */
  readonly yes?: boolean | undefined;
  /** Milliseconds that a single wait may take, such as a node's boot. */
  readonly timeout?: number | undefined;
  readonly ignoreBudgets?: readonly string[] | undefined;
}

/** What a command passes to `runChange`. Most need only `verb`, `plan`, and `apply`. */
export interface Change<P extends ChangePlan, T> extends PlanStep<P>, CheckStep, LockStep {
  /** For the journal, the lock, and messages. No check depends on it. */
  readonly verb: string;
  readonly apply: (run: ChangeRun, plan: P) => Promise<T>;
  /** For the questions about the backup schedule that come up while it runs. */
  readonly confirm?: Confirm;
  /** It fails if the backup schedule cannot be updated. Otherwise that is a warning: a repair must not depend on S3. */
  readonly needsSchedule?: boolean;
}

interface PlanStep<P> {
  /** Only reads. It may be called twice: for the question, and under the lock. */
  readonly plan: (run: OpenedRun) => Promise<P>;
  /** For a command that starts a lab. Without it, a lab that is not running is an error. */
  readonly planWithoutLab?: () => Promise<P> | P;
  /** What the command does whatever it finds. They are added to those of the plan. */
  readonly effects?: readonly Effect[];
  /** Replace manual changes in the GitOps repository; undefined if the operation does not touch the platform. */
  readonly overwrite?: boolean | undefined;
}

interface CheckStep {
  /** The default is "current". */
  readonly secrets?: SecretNeeds;
  /** The versions that it installs, if they are not those of castle.yaml. */
  readonly targets?: Partial<Versions>;
  /** The refusals that a dry run returns in its review. It throws the others, like a real run. */
  readonly reports?: (refusal: CastleError) => boolean;
  /** The plan is checked before `prepare` and the lock, even if nobody is asked. */
  readonly checksFirst?: boolean;
}

interface LockStep {
  /** Runs before the lock is taken, once the user has agreed. */
  readonly prepare?: () => Promise<unknown>;
  /** For a change that must also work without the lock. */
  readonly urgency?: Urgency;
}

/** What `apply` gets. The functions are optional because a temporary cluster runs the same steps without a plan. */
export interface ChangeRun extends OpenedRun, RecoveryRun {
  /** Before a running node is changed: refuses an untested release that the plan could not see, or a weaker backup schedule. */
  readonly recheck?: () => Promise<void>;
  /** Checks further effects that the operation has found to be necessary, asks for them, and adds them to the plan. */
  readonly extendPlan?: (effects: readonly Effect[]) => Promise<void>;
}

export interface Reviewed<P> {
  readonly plan: P;
  readonly review: ChangeReview;
}

/** `done` is false after a dry run, and if there was nothing to do. */
export type ChangeOutcome<P, T> = Reviewed<P> &
  ({ readonly done: true; readonly result: T } | { readonly done: false; readonly result?: undefined });
