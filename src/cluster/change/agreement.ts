import { isDeepStrictEqual } from "node:util";
import type { HostContext } from "../context/context.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import {
  describeEffects,
  type Effect,
  formatShownPlan,
  isDestructive,
  needsWarning,
} from "../infrastructure/effects.ts";
import type { ChangeReview } from "../plan/change-review.ts";
import type { Confirm } from "../infrastructure/castle-run.ts";

export type Agreement = (review: ChangeReview, question?: string) => Promise<void>;

/** Returns a function that stops at a refusal, and asks for what the user has not agreed to yet. */
export function createAgreement(
  { ask, report }: Pick<HostContext, "ask" | "report">,
  yes: boolean | undefined,
): Agreement {
  const agreed: Effect[] = [];
  let isAsked = false;
  const shown = new Set<string>();
  const warn = (messages: readonly string[] = []) => {
    for (const message of messages.filter((one) => !shown.has(one))) report({ type: "warning", message });
    for (const message of messages) shown.add(message);
  };
  return async (review: ChangeReview, question?: string): Promise<void> => {
    const [refusal] = review.refusals;
    if (refusal !== undefined) throw refusal;
    const open = subtractEffects(review.effects.filter(isDestructive), agreed);
    if (open.length === 0 && (isAsked || question === undefined)) return warn(review.differences);
    const what = [
      `${question?.replace(/\.$/, "") ?? "make these changes"}:`,
      ...formatShownPlan(review),
    ].join("\n");
    // A script passes a new value on purpose, and the old one is kept. --yes would also agree to every loss.
    const isImplied =
      ask === undefined &&
      (isAsked || question === undefined) &&
      open.every(({ kind }) => kind === "replace-value");
    if (yes === true || isImplied) {
      const losses = describeEffects(open.filter(needsWarning)).map((loss) => `This will ${loss}`);
      warn(losses.length === 0 ? review.differences : [...losses, ...review.notes]);
    } else if ((await ask?.(`This will ${what}\nContinue?`)) !== true) {
      throw new CastleError("lifecycle/needs-yes", {
        message: `This would ${what}\ncastle has not made these changes`,
        hint: ["run the same command with --yes", ...(review.alternatives ?? [])].join("; or, "),
      });
    }
    for (const message of review.differences ?? []) shown.add(message);
    agreed.push(...open);
    isAsked = true;
  };
}

/** Asks during an operation, once for each change. With --yes, it only reports what will happen. */
export function createConfirmation(
  { ask, report }: Pick<HostContext, "ask" | "report">,
  yes: boolean,
): Confirm {
  const agreed = new Set<string>();
  return async (what) => {
    if (agreed.has(what)) return true;
    if (yes) report({ type: "warning", message: `This will ${what}` });
    else if ((await ask?.(`This will ${what}. Continue?`)) !== true) return false;
    agreed.add(what);
    return true;
  };
}

export function subtractEffects(effects: readonly Effect[], others: readonly Effect[]): readonly Effect[] {
  return effects.filter((effect) => !others.some((other) => isDeepStrictEqual(effect, other)));
}
