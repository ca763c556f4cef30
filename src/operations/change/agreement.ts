import { isDeepStrictEqual } from "node:util";
import type { HostContext } from "../../context/context.ts";
import { CastleError } from "../../errors/castle-error.ts";
import {
  type Effect,
  describeEffects,
  formatShownPlan,
  isDestructive,
  needsWarning,
} from "../../lifecycle/effects.ts";
import type { ChangeReview } from "./review.ts";

/** Returns a function that stops at a refusal, and asks for what the user has not agreed to yet. */
export function createAgreement(
  { ask, report }: Pick<HostContext, "ask" | "report">,
  yes: boolean | undefined,
) {
  const agreed: Effect[] = [];
  let isAsked = false;
  return async (review: ChangeReview, question?: string): Promise<void> => {
    const [refusal] = review.refusals;
    if (refusal !== undefined) throw refusal;
    const open = subtractEffects(review.effects.filter(isDestructive), agreed);
    if (open.length === 0 && (isAsked || question === undefined)) return;
    const what = [
      `${question?.replace(/\.$/, "") ?? "make these changes"}:`,
      ...formatShownPlan(review),
    ].join("\n");
    if (yes === true) {
      const losses = describeEffects(open.filter(needsWarning)).map((loss) => `This will ${loss}`);
      for (const message of losses.length === 0 ? [] : [...losses, ...review.notes])
        report({ type: "warning", message });
    } else if ((await ask?.(`This will ${what}\nContinue?`)) !== true) {
      throw new CastleError("lifecycle/needs-yes", {
        message: `This would ${what}\ncastle has not made these changes`,
        hint: "run the same command with --yes",
      });
    }
    agreed.push(...open);
    isAsked = true;
  };
}

export function subtractEffects(effects: readonly Effect[], others: readonly Effect[]): readonly Effect[] {
  return effects.filter((effect) => !others.some((other) => isDeepStrictEqual(effect, other)));
}
