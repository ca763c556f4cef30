import { getLab } from "../../../spec/lab.ts";
import { warning } from "../advice.ts";
import { onCluster, type Rule } from "../rule.ts";

export const proxmoxJobs: Rule = {
  id: "proxmox-jobs",
  title: "The machines have their jobs in Proxmox, and replication works",
  appliesTo: ({ castle, machineProblems }) =>
    machineProblems !== undefined && castle.hypervisor.kind !== "none" && getLab(castle) === undefined,
  explainSkip: ({ machineProblems }) => machineProblems === "unknown" && "the hypervisor did not report them",
  diagnose: onCluster(({ machineProblems = [] }) =>
    machineProblems === "unknown"
      ? []
      : machineProblems.map(({ node, message, hint }) => warning(node, message, hint)),
  ),
};
