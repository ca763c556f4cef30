import { buildCommand } from "@stricli/core";
import { aliases, fileFlag, type FlagValues, outputFlag, switchFlag } from "../flags.ts";

const doctorFlags = {
  ...fileFlag,
  ...outputFlag,
  kubeconfig: {
    kind: "parsed",
    parse: String,
    brief: "Examine the cluster in this kubeconfig, even if castle did not create it",
    placeholder: "FILE",
    optional: true,
  },
  offline: switchFlag("With PATH, download nothing: render only local and cached charts"),
} as const;

export type DoctorFlags = FlagValues<typeof doctorFlags>;

export const doctorCommand = buildCommand({
  docs: {
    brief: "Diagnose problems in a cluster or in a folder of manifests",
    fullDescription:
      "Without PATH it examines the cluster in castle.yaml, or the one in --kubeconfig. With PATH it reads manifests, Helm values and the YAML inside Terraform files, and renders Helm charts, without contacting a cluster. Every finding has an object, evidence and a fix. Exit code 3 if there are findings.",
  },
  parameters: {
    flags: doctorFlags,
    aliases,
    positional: {
      kind: "array",
      parameter: { parse: String, brief: "Folder or file to read instead of a cluster", placeholder: "PATH" },
    },
  },
  loader: async () => (await import("./doctor.run.ts")).runDoctor,
});
