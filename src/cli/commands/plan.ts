import { buildCommand } from "@stricli/core";
import { aliases, fileFlag, insecureRegistryFlag, installToolsFlag, outputFlag } from "../flags.ts";

export const planCommand = buildCommand({
  docs: {
    brief: "Show what castle up would change, without changing anything",
    fullDescription:
      "Compares the spec with the hypervisor and the nodes: machines, machine configurations, Talos versions. Also lists what the lab simulates instead of a rack. Starts nothing: for a lab that is not up, everything would be created. Exit code 3 if anything differs.",
  },
  parameters: {
    flags: { ...fileFlag, ...outputFlag, ...installToolsFlag, ...insecureRegistryFlag },
    aliases,
  },
  loader: async () => (await import("./plan.run.ts")).showPlan,
});
