import { buildCommand } from "@stricli/core";
import {
  aliases,
  fileFlag,
  type FlagValues,
  insecureRegistryFlag,
  installToolsFlag,
  outputFlag,
} from "../flags.ts";

const planFlags = { ...fileFlag, ...outputFlag, ...installToolsFlag, ...insecureRegistryFlag } as const;

export type PlanFlags = FlagValues<typeof planFlags>;

export const planCommand = buildCommand({
  docs: {
    brief: "Show what castle up would change",
    fullDescription:
      "Compares castle.yaml with the hypervisor and the nodes: machines, machine configurations and Talos versions. Also lists what the lab only simulates. Does not change or start anything; if the lab is not up, everything is shown as new. Exit code 3 if anything differs.",
  },
  parameters: { flags: planFlags, aliases },
  loader: async () => (await import("./plan.run.ts")).showPlan,
});
