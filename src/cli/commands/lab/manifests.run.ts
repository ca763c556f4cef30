import { loadCastle } from "../../../cluster/context/spec-file.ts";
import { cloneManifests } from "../../../features/lab/repositories.ts";
import { createResult } from "../../create-result.ts";
import type { FileFlags, OutputFlags } from "../../flags.ts";
import { createCommand } from "../../output.ts";

export const runClone = createCommand(async (context, { file }: FileFlags & OutputFlags, path: string) => {
  const castleContext = await loadCastle(context, file);
  const { folder, remote, made, overrides } = await cloneManifests(castleContext, path);
  return createResult({
    kind: "LabManifests",
    data: { castle: castleContext.castle.name, folder, remote, made },
    text: [
      `${folder} is ${made ? "a" : "already a"} clone of ${remote}`,
      `Next: edit ${overrides}, git commit, git push, castle reconcile`,
    ].join("\n"),
  });
});
