import { loadCastle } from "../../../cluster/context/spec-file.ts";
import { createSource } from "../../../features/lab/repositories.ts";
import { createResult } from "../../create-result.ts";
import { createCommand } from "../../output.ts";
import type { SourceFlags } from "./source.ts";

export const runSource = createCommand(async (context, flags: SourceFlags, name?: string) => {
  const data = await createSource(await loadCastle(context, flags.file), name, flags);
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
