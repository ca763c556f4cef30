import { openStatusSources } from "../../cluster/examination/status/examine.ts";
import { examineClaimedData } from "../../cluster/examination/status/examine-data.ts";
import { readCastleStatus, type StatusSources } from "../../cluster/examination/status/status.ts";
import { judgeData } from "../../cluster/examination/checks/volume-backups.ts";
import { toFinding } from "../../cluster/examination/rule.ts";
import { warnIfOutdated } from "../../cluster/secrets/current-secrets.ts";
import { warnOfUntested } from "../../cluster/config/untested-warning.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import type { CastleStatus } from "../../cluster/examination/status/documents.ts";

/** `castle status`. */
export async function runStatus(context: CastleContext): Promise<CastleStatus> {
  const sources = await openStatusSources(context);
  const [status, data] = await Promise.all([readCastleStatus(sources), readDataProblems(context, sources)]);
  warnOfUntested(
    context,
    ...status.nodes.map((node) => ({ talos: node.talosVersion, kubernetes: node.kubeletVersion })),
    { kubernetes: status.kubernetes },
  );
  if (!status.healthy && status.nodes.some(({ talos }) => talos !== "silent")) await warnIfOutdated(context);
  return data === undefined || status.kubernetes === undefined ? status : { ...status, healthy: false, data };
}

async function readDataProblems(
  context: CastleContext,
  sources: StatusSources,
): Promise<CastleStatus["data"]> {
  const examined = await examineClaimedData(context, { ...sources, thorough: false });
  const verdict = judgeData({ castle: context.castle, at: sources.now, ...examined });
  if ("unknown" in verdict) return { findings: [], unknown: verdict.unknown };
  return verdict.length === 0 ? undefined : { findings: verdict.map(toFinding) };
}
