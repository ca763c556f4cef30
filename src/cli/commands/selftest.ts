import { defineCommand } from "../define-command.ts";
import { changeFlags, type FlagValues, installToolsFlag, machineTimeoutFlag, textFlag } from "../flags.ts";

const selftestFlags = {
  ...changeFlags,
  address: textFlag("ADDRESS", "A free address for the test cluster's node; a lab needs none"),
  report: textFlag("FILE", "Write a bug report about the test, without secrets or addresses"),
  ...installToolsFlag,
  ...machineTimeoutFlag,
} as const;

export type SelfTestFlags = FlagValues<typeof selftestFlags>;

export const selftestCommand = defineCommand({
  brief: "Test castle on your hypervisor with a throwaway cluster",
  fullDescription:
    "Creates a cluster of one node with the hypervisor, network, and node settings of castle.yaml, and writes files to two volumes. It stops, starts, upgrades, backs up, replaces, deletes, and restores that cluster, compares the files, and removes it.\n\nYour own cluster and its secrets are not touched. If castle is killed, the next run removes what is left.\n\nExit codes: 0 no step failed, 1 a step failed.",
  flags: selftestFlags,
  loader: async () => (await import("./selftest.run.ts")).testCastle,
});
