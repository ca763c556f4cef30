import { buildCommand } from "@stricli/core";
import { aliasesWithYes, fileFlag, outputFlag, yesFlag } from "../flags.ts";

export const downCommand = buildCommand({
  docs: {
    brief: "Delete the castle's machines",
    fullDescription:
      "Deletes the castle's machines with their disks, and nothing without the castle's tag. Data disks that would be destroyed are named first. The secrets stay in the store, so the next castle up raises the same castle. A lab without machines is removed as well, with the releases of its sites: castle publish restores them. Your commits in the lab's GitOps repository are saved beside the spec, in .castle, and restored by the next castle up.",
  },
  parameters: { flags: { ...fileFlag, ...outputFlag, ...yesFlag }, aliases: aliasesWithYes },
  loader: async () => (await import("./down.run.ts")).deleteCastle,
});
