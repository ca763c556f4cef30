import { loadArchive, type LoadOptions } from "../../../features/lab/load.ts";
import { createResult } from "../../create-result.ts";
import type { OutputFlags } from "../../flags.ts";
import { createCommand } from "../../output.ts";
import { formatTable } from "../../table.ts";
import type { LoadedImage } from "../../../lab/documents.ts";

export const runLoad = createCommand(async (context, flags: LoadOptions & OutputFlags, archive: string) => {
  const data = await loadArchive(context, archive, flags, context.process.stdin);
  return createResult({ kind: "LabLoad", data, text: formatImages(data.images, flags.dryRun) });
});

function formatImages(images: readonly LoadedImage[], dryRun: boolean): string {
  const rows = images.map(({ name, change, digest }) => [name, change, digest]);
  const table = formatTable([["IMAGE", "CHANGE", "DIGEST"], ...rows]);
  if (dryRun) return `${table}\nNothing was loaded (--dry-run).`;
  if (images.every(({ change }) => change !== "replaced")) return table;
  return `${table}\nNodes cache the tags they have pulled. Use IMAGE@DIGEST, or set imagePullPolicy: Always and restart the pods.`;
}
