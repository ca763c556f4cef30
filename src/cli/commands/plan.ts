import { defineCommand } from "../define-command.ts";
import { clusterFlags, type FlagValues, insecureRegistryFlag, installToolsFlag } from "../flags.ts";

const planFlags = { ...clusterFlags, ...installToolsFlag, ...insecureRegistryFlag } as const;

export type PlanFlags = FlagValues<typeof planFlags>;

export const planCommand = defineCommand({
  brief: "Show what castle up would change",
  fullDescription:
    "Compares castle.yaml with the hypervisor and the nodes: machines, machine configurations and Talos versions. Does not change or start anything; if the lab is not up, everything is shown as new. Exit code 3 if anything differs.",
  flags: planFlags,
  loader: async () => (await import("./plan.run.ts")).showPlan,
});
