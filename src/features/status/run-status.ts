import { openStatusSources } from "./examination.ts";
import { readCastleStatus } from "./status.ts";
import { warnIfOutdated } from "../../cluster/context/current-secrets.ts";
import { warnOfUntested } from "../../cluster/context/untested-warning.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import type { CastleStatus } from "./documents.ts";

/** `castle status`. */
export async function runStatus(context: CastleContext): Promise<CastleStatus> {
  const status = await readCastleStatus(await openStatusSources(context));
  warnOfUntested(
    context,
    ...status.nodes.map((node) => ({ talos: node.talosVersion, kubernetes: node.kubeletVersion })),
    { kubernetes: status.kubernetes },
  );
  if (!status.healthy && status.nodes.some(({ talos }) => talos !== "silent")) await warnIfOutdated(context);
  return status;
}
