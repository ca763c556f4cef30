import { buildCommand } from "@stricli/core";
import { aliases, fileFlag, outputFlag, timeoutFlag } from "../flags.ts";

export const reconcileCommand = buildCommand({
  docs: {
    brief: "Make Flux apply pushed commits and revert drift now, and wait for the result",
    fullDescription:
      "Flux fetches the repository by itself every 20 seconds. This command makes it fetch now, for the components that the push affects, and apply the others again, which reverts manual changes in the cluster. It ends when the affected components are healthy, or all of them if nothing was pushed. After a push that only changes applications, it waits for those and their HelmReleases; other broken applications are warnings. Exit codes: 0 applied, 1 something failed, 4 no answer in time.",
  },
  parameters: { flags: { ...fileFlag, ...outputFlag, ...timeoutFlag }, aliases },
  loader: async () => (await import("./reconcile.run.ts")).reconcileCastle,
});
