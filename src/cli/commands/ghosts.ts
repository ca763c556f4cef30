import { defineCommand } from "../define-command.ts";
import {
  clusterFlags,
  dataLossFlag,
  ignoreBudgetsFlag,
  type FlagValues,
  switchFlag,
  machineTimeoutFlag,
  yesFlag,
  untestedFlag,
} from "../flags.ts";

const ghostsFlags = {
  ...clusterFlags,
  cure: switchFlag("Repair the ghosts one at a time, if the quorum allows it"),
  dryRun: switchFlag("With --cure: only show each step and its effect on the quorum"),
  ...yesFlag,
  ...dataLossFlag,
  ...ignoreBudgetsFlag,
  ...machineTimeoutFlag,
  ...untestedFlag,
} as const;

export type GhostsFlags = FlagValues<typeof ghostsFlags>;

export const ghostsCommand = defineCommand({
  brief: "Find and repair stale cluster members",
  fullDescription:
    "A ghost is a stale member that etcd, discovery or Kubernetes still lists. Queries every node, etcd, discovery, Kubernetes and the hypervisor in parallel. Shows each ghost with its class (G1 to G8, see docs/reference/ghosts.md), the evidence, the fix, and the quorum before and after the fix. --cure applies the fixes that are safe for the quorum; add --dry-run to preview them.\n\nExit codes: 0 no ghosts (a joining node does not count), 1 a fix was refused, 3 ghosts found or quorum lost, 4 etcd did not respond or has no leader.",
  flags: ghostsFlags,
  loader: async () => (await import("./ghosts.run.ts")).findGhosts,
});
