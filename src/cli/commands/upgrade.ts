import { versionPattern } from "../../spec/versions.ts";
import { defineCommand } from "../define-command.ts";
import {
  clusterFlags,
  dryRunFlag,
  type FlagValues,
  ignoreBudgetsFlag,
  listFlag,
  parsedFlag,
  switchFlag,
  machineTimeoutFlag,
  textFlag,
  untestedFlag,
} from "../flags.ts";

/** @throws SyntaxError that stricli shows */
function parseVersion(text: string): string {
  const version = text.startsWith("v") ? text : `v${text}`;
  if (versionPattern.test(version)) return version;
  throw new SyntaxError(`${text} is not a full version such as v1.14.1`);
}

function parseClaims(text: string): string {
  if (/^(?:none|(?:class:|[a-z\d*-]{1,63}\/)[a-z\d*.-]{1,253})$/.test(text)) return text;
  throw new SyntaxError("specify NAMESPACE/CLAIM, a pattern such as 'shop/*', class:NAME, or none");
}

const upgradeFlags = {
  ...clusterFlags,
  ...dryRunFlag,
  talos: parsedFlag("VERSION", "Upgrade Talos to this version", parseVersion),
  kubernetes: parsedFlag("VERSION", "Upgrade Kubernetes to this version", parseVersion),
  pinned: switchFlag("Upgrade to the versions in castle.yaml, and do nothing if the cluster runs them"),
  until: textFlag("STEP", "Stop after this step, such as kubernetes-1.35"),
  surge: switchFlag("Add a temporary worker while nodes are drained for a Talos upgrade"),
  surgePool: textFlag("NAME", "The same as --surge, with the worker in this pool"),
  pause: switchFlag("Pause the upgrade running on this machine before the next node"),
  undo: switchFlag("Roll back the last Talos upgrade step; Kubernetes is not rolled back"),
  rehearse: switchFlag("Test the whole upgrade on a twin of the cluster in a local lab"),
  volumes: listFlag(
    "CLAIMS",
    "With --rehearse: restore only these claims, as NAMESPACE/CLAIM, a pattern, or class:NAME, separated by commas; or none",
    parseClaims,
  ),
  yes: switchFlag("With --rehearse: upgrade the real cluster if the rehearsal succeeds"),
  noVerify: switchFlag("Skip verifying the backup, which takes minutes"),
  ...ignoreBudgetsFlag,
  ...machineTimeoutFlag,
  ...untestedFlag,
} as const;

export type UpgradeFlags = FlagValues<typeof upgradeFlags>;

export const upgradeCommand = defineCommand({
  brief: "Upgrade Talos and Kubernetes, one node at a time",
  fullDescription:
    "Upgrades to the newest versions, or to those in castle.yaml if they are newer than the running ones. Moves one minor version at a time, and upgrades Talos first if Kubernetes requires it.\n\nBefore it starts, castle runs preflight checks, takes a backup, verifies it, and pulls all images. castle.yaml is updated after each successful step. Run the command again to resume after an interruption.\n\n--rehearse creates a twin (a temporary copy of the cluster and its volumes) from a fresh backup, upgrades the twin instead, and compares every object and workload. --dry-run shows the steps with their nodes, estimated duration, known breaking changes and blockers.\n\nExit code 3 if the upgrade is blocked, the rehearsal found problems, or --dry-run found something to upgrade.",
  flags: upgradeFlags,
  // Without -y: here, --yes does more than skip a question.
  aliases: { f: "file", o: "output" },
  loader: async () => (await import("./upgrade.run.ts")).upgradeCastle,
});
