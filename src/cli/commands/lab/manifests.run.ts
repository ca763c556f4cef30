import { cloneManifests } from "../../../features/lab/repositories.ts";
import { createResult } from "../../create-result.ts";
import type { FileFlags, OutputFlags } from "../../flags.ts";
import { createClusterCommand } from "../../cluster-command.ts";

export const runClone = createClusterCommand(async (context, _: FileFlags & OutputFlags, path: string) => {
  const { folder, remote, made, overrides } = await cloneManifests(context, path);
  return createResult({
    kind: "LabManifests",
    data: { castle: context.castle.name, folder, remote, made },
    text: [
      `${folder} is ${made ? "a" : "already a"} clone of ${remote}`,
      `Next: edit ${overrides}, git commit, git push, castle reconcile`,
    ].join("\n"),
  });
});
