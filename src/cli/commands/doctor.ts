import { defineCommand } from "../define-command.ts";
import { argument, clusterFlags, type FlagValues, switchFlag, textFlag } from "../flags.ts";

const doctorFlags = {
  ...clusterFlags,
  kubeconfig: textFlag("FILE", "Examine the cluster in this kubeconfig, even if castle did not create it"),
  offline: switchFlag("With PATH, download nothing: render only local and cached charts"),
  report: textFlag("FILE", "Write a bug report about the last failed command, without secrets or addresses"),
} as const;

export type DoctorFlags = FlagValues<typeof doctorFlags>;

export const doctorCommand = defineCommand({
  brief: "Diagnose problems in a cluster or in a folder of manifests",
  fullDescription:
    "Without PATH it examines the cluster in castle.yaml, or the one in --kubeconfig. With PATH it reads manifests, Helm values and the YAML inside Terraform files, and renders Helm charts, without contacting a cluster. Every finding has an object, evidence and a fix. Exit code 3 if there are findings.",
  positional: { kind: "array", parameter: argument("PATH", "Folder or file to read instead of a cluster") },
  flags: doctorFlags,
  loader: async () => (await import("./doctor.run.ts")).runDoctor,
});
