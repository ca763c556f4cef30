import { getLab } from "../../../spec/lab.ts";
import { warningFinding } from "../../../manifests/read/finding.ts";
import type { Check } from "../check.ts";

export const proxmoxJobs: Check = {
  id: "proxmox-jobs",
  title: "The machines have their jobs in Proxmox, and replication works",
  appliesTo: ({ castle, machineProblems }) =>
    machineProblems !== undefined && castle.hypervisor.kind !== "none" && getLab(castle) === undefined,
  explainSkip: ({ machineProblems }) => machineProblems === "unknown" && "the hypervisor did not report them",
  judge: ({ machineProblems = [] }) =>
    machineProblems === "unknown"
      ? []
      : machineProblems.map(({ node, message, hint }) => warningFinding(node, message, hint)),
};
