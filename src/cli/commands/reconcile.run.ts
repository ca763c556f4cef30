import type { Reconciled } from "../../cluster/platform/flux/reconcile.ts";
import { reconcilePushed } from "../../features/up/reconcile-pushed.ts";
import { formatElapsed } from "../../support/format.ts";
import { collectWarnings } from "../../support/journal/warnings.ts";
import { createResult } from "../create-result.ts";
import { createClusterCommand } from "../cluster-command.ts";
import { formatWarnings } from "../output.ts";
import type { ReconcileFlags } from "./reconcile.ts";

/** @throws CastleError platform/not-installed, lifecycle/not-raised, kubernetes/… */
export const reconcileCastle = createClusterCommand(async (context, { timeout }: ReconcileFlags) => {
  const start = performance.now();
  const { name } = context.castle;
  const { report, warnings } = collectWarnings(context.report);
  const reconciled = await reconcilePushed({ ...context, report }, timeout);
  const { revision, components, unaffected, applied, suspended, removed } = reconciled;
  const milliseconds = Math.round(performance.now() - start);
  return createResult({
    kind: "Reconciled",
    data: {
      castle: name,
      revision,
      components: [...components],
      unconcerned: [...unaffected],
      applied: [...applied],
      suspended: [...suspended],
      removed: [...removed],
      warnings,
      milliseconds,
    },
    text: [
      formatReconciled({ name, ...reconciled }, formatElapsed(milliseconds)),
      ...formatWarnings(warnings),
    ].join("\n"),
  });
});

function formatReconciled(
  { name, revision, components, applied, suspended, removed }: Reconciled & { readonly name: string },
  time: string,
): string {
  const results = [
    ...(components.length === 0 ? [] : [`${components.join(", ")} applied`]),
    ...(removed.length === 0 ? [] : [`${removed.join(", ")} removed`]),
  ];
  return [
    results.length === 0
      ? `Cluster ${name} is reconciled after ${time}; ${revision} has nothing new`
      : `Cluster ${name} runs ${revision}: ${results.join("; ")} after ${time}`,
    ...(applied.length > components.length
      ? [`Applied again to revert any drift: ${applied.join(", ")}`]
      : []),
    ...(suspended.length === 0 ? [] : [`Suspended, so not applied: ${suspended.join(", ")}`]),
  ].join("\n");
}
