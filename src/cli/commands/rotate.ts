import { defineCommand } from "../define-command.ts";
import { changeFlags, type FlagValues, keyLossFlag, machineTimeoutFlag, untestedFlag } from "../flags.ts";

const CREDENTIALS = "talos-ca, kubernetes-ca, age-identity, volume-backup-key, sops-key, git, or s3";

const rotateFlags = { ...changeFlags, ...keyLossFlag, ...machineTimeoutFlag, ...untestedFlag } as const;

export type RotateFlags = FlagValues<typeof rotateFlags>;

export const rotateCommand = defineCommand({
  brief: "Replace a credential while the cluster keeps running",
  fullDescription:
    "Saves a new credential, makes everything trust and use it, and then drops the old one. Earlier backups still restore. Run it again to resume after an interruption. SECURITY.md lists what a rotation cannot revoke.",
  positional: [
    {
      brief: CREDENTIALS,
      proposeCompletions: () => CREDENTIALS.split(/, (?:or )?/),
      parse: (text: string) => text.toLowerCase(),
      placeholder: "CREDENTIAL",
    },
  ],
  flags: rotateFlags,
  loader: async () => (await import("./rotate.run.ts")).rotateCredential,
});
