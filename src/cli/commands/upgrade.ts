import { buildCommand } from "@stricli/core";
import { versionPattern } from "../../spec/versions.ts";
import {
  aliases,
  dryRunFlag,
  fileFlag,
  ignoreBudgetsFlag,
  outputFlag,
  switchFlag,
  timeoutFlag,
} from "../flags.ts";

/** @throws SyntaxError that stricli shows */
function parseVersion(text: string): string {
  const version = text.startsWith("v") ? text : `v${text}`;
  if (versionPattern.test(version)) return version;
  throw new SyntaxError(`${text} is not a full version such as v1.14.1`);
}

const versionFlag = (brief: string) =>
  ({ kind: "parsed", parse: parseVersion, brief, placeholder: "VERSION", optional: true }) as const;

export const upgradeCommand = buildCommand({
  docs: {
    brief: "Upgrade Talos and Kubernetes, one node after the other",
    fullDescription:
      "Takes the castle to the newest versions, or to those of castle.yaml if they are newer than what runs: one minor version at a time, Talos before the Kubernetes that needs it. Checks first for everything that would stop it halfway, takes a backup, proves it where this machine can start a lab, and pulls all images ahead. castle.yaml is edited after each step that holds. The same command goes on after an interruption. --rehearse raises a twin from a fresh backup, upgrades it instead of the castle, and compares every object and workload. --dry-run shows the steps with their nodes, a rough estimate of their minutes, what they are known to break, and what stands in the way. Exit code 3: something stands in the way, the rehearsal found something, or with --dry-run there is something to upgrade.",
  },
  parameters: {
    flags: {
      ...fileFlag,
      ...outputFlag,
      ...dryRunFlag,
      talos: versionFlag("Upgrade Talos to this version"),
      kubernetes: versionFlag("Upgrade Kubernetes to this version"),
      until: {
        kind: "parsed",
        parse: String,
        brief: "The last step to take, such as kubernetes-1.35",
        placeholder: "STEP",
        optional: true,
      },
      surge: switchFlag("Add a worker before nodes are drained for Talos, and take it away at the end"),
      surgePool: {
        kind: "parsed",
        parse: String,
        brief: "The same as --surge, with the worker in this pool",
        placeholder: "NAME",
        optional: true,
      },
      pause: switchFlag("Have the upgrade that runs on this machine stop before the next node"),
      undo: switchFlag(
        "Take the nodes that the last step of Talos has changed back to the Talos before; Kubernetes stays",
      ),
      rehearse: switchFlag(
        "Take a twin of the castle, in a lab on this machine, the whole way first, and report what went wrong",
      ),
      yes: switchFlag("With --rehearse: upgrade the castle itself if nothing went wrong on the twin"),
      noProve: switchFlag("Do not restore the backup into a throwaway castle first, which takes minutes"),
      ...ignoreBudgetsFlag,
      ...timeoutFlag,
    },
    aliases,
  },
  loader: async () => (await import("./upgrade.run.ts")).upgradeCastle,
});
