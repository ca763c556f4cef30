import { defineCommand } from "../define-command.ts";
import { clusterFlags, type FlagValues, timeoutFlag } from "../flags.ts";

const reconcileFlags = { ...clusterFlags, ...timeoutFlag } as const;

export type ReconcileFlags = FlagValues<typeof reconcileFlags>;

export const reconcileCommand = defineCommand({
  brief: "Make Flux apply the latest commit and revert drift",
  fullDescription:
    "Flux fetches the repository every 20 seconds. This command triggers a fetch now for the components that the push affects, and reapplies the others, which reverts manual changes in the cluster. It waits until the affected components are healthy, or all of them if nothing was pushed. If a push only changes applications, it waits for those and their HelmReleases, and reports other broken applications as warnings.\n\nExit codes: 0 applied, 1 failed, 4 timed out.",
  flags: reconcileFlags,
  loader: async () => (await import("./reconcile.run.ts")).reconcileCastle,
});
