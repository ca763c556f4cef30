import { createSource } from "../../../features/lab/repositories.ts";
import { createResult } from "../../create-result.ts";
import { createClusterCommand } from "../../cluster-command.ts";
import type { SourceFlags } from "./source.ts";

export const runSource = createClusterCommand(async (context, flags: SourceFlags, name?: string) => {
  const data = await createSource(context, name, flags);
  const { site, folder, remote } = data;
  return createResult({
    kind: "LabSource",
    data,
    text: [
      `${folder} is the repository of ${site}: ${remote}`,
      `Next: edit, git commit, git push, castle publish ${site}`,
    ].join("\n"),
  });
});
