import { updateVolumeRecord } from "../../cluster/backup/loss/volume-record.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { warnIfOutdated } from "../../cluster/secrets/current-secrets.ts";
import { describeEndedSupport, findEndedSupport } from "../../spec/support.ts";
import { findOldVerification } from "../../cluster/examination/checks/backup-age.ts";
import { findLowBackupMemory } from "../../cluster/examination/checks/backup-schedule.ts";
import { runningVersions } from "../../cluster/examination/examination.ts";
import { judgeHealth, type Health } from "../../cluster/examination/health.ts";
import { examineCastle, openStatusSources } from "../../cluster/examination/status/examine.ts";
import { explainMissingCredentials } from "../../cluster/examination/status/status.ts";
import type { HintedMessage } from "../../support/errors/castle-error.ts";
import type { ClaimState } from "../../cluster/volumes/documents.ts";

interface CheckedCastle {
  readonly castle: string;
  readonly health: Health;
  readonly claims: readonly ClaimState[] | undefined;
  readonly warnings: readonly HintedMessage[];
}

/** Runs the health checks. If one fails, it also warns if the secret store is outdated. */
export async function checkHealth(context: CastleContext): Promise<CheckedCastle> {
  const checked = await runChecks(context);
  if (!checked.health.healthy) await warnIfOutdated(context);
  return checked;
}

export async function runChecks(context: CastleContext): Promise<CheckedCastle> {
  const sources = openStatusSources(context);
  const [examination] = await Promise.all([
    examineCastle(context, { thorough: false, sources }),
    sources.then(({ infrastructure }) => updateVolumeRecord(context, infrastructure)),
  ]);
  const { volumes } = examination;
  return {
    castle: context.castle.name,
    health: judgeHealth(examination),
    claims: volumes !== undefined && "claims" in volumes ? volumes.claims : undefined,
    warnings: [
      ...findEndedSupport(runningVersions(examination), examination.at).map(describeEndedSupport),
      ...findOldVerification(examination),
      ...findLowBackupMemory(examination),
      ...explainMissingCredentials(await sources),
    ],
  };
}
