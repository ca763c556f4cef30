import type { CastleContext } from "../../cluster/context/context.ts";
import { awaitingLogin } from "../../cluster/secrets/secret-history.ts";
import { assertNoMistakes } from "../../cluster/config/validate-configs.ts";
import { listCreations, planUp } from "../../cluster/up/effects.ts";
import { up } from "../../cluster/up/up.ts";
import { takeRecoveryList } from "../../cluster/backup/take/recovery-list.ts";
import { known } from "../../spec/known.ts";
import { type UpRequest, type CreatedCastle, runChangeWithUp } from "../../cluster/up/change-with-up.ts";

/** `castle up`. Its dry run is `runPlan`. */
export async function runUp(
  context: CastleContext,
  { yes = false, ...request }: Omit<UpRequest, "overwrite" | "dryRun">,
): Promise<CreatedCastle & { readonly recovery: readonly string[] }> {
  assertNoMistakes(context);
  awaitingLogin.add(context.castle);
  const { created } = await runChangeWithUp(
    context,
    // A question is rare, so the plan is made only once, under the lock.
    { ...request, dryRun: false, overwrite: yes, agrees: yes, ...(yes && { yes }) },
    {
      verb: "up",
      plan: planUp,
      planWithoutLab: () => ({ effects: listCreations(context.castle.nodes) }),
      needsSchedule: true,
      apply: up,
    },
  );
  return { ...known(created), recovery: await takeRecoveryList(context) };
}
