import { withApiRetry } from "../../infrastructure/cluster-access.ts";
import { markChecked } from "../volumes/claims/checked-mark.ts";
import type { Mounted } from "../volumes/claims/mounts.ts";
import { ignoreFailure, isFailure } from "../../../support/errors/failure.ts";
import { listWorkloadNodes } from "../../../spec/workload-nodes.ts";
import { CLAIM_ROLE } from "../volumes/claims/base-backup.ts";
import { reserveTimeline } from "../volumes/claims/new-timeline.ts";
import type { Copy } from "../volumes/claims/volume-content.ts";
import { readTimeline } from "../volumes/claims/wal-archive.ts";
import { updateRecovery } from "../volumes/holds.ts";
import { formatClaim } from "../../../manifests/platform/storage/layout.ts";
import { isUnpinned } from "../../volumes/locations.ts";
import { isSameClaim } from "../../volumes/names.ts";
import { createClaimTarget } from "./claim-target.ts";
import { runRestoreSequence } from "./restore-sequence.ts";
import { parseHeldClaim } from "./place-volumes.ts";
import { findDatabase } from "../volumes/selection.ts";
import { stopPods } from "../volumes/stop-workloads.ts";
import { findRestore } from "../../infrastructure/effects.ts";
import type { Member, RecoverySession, FillSession } from "./recovery-session.ts";

/** Restores each claim that has no data, or that the user has asked to overwrite. */
export async function fillMembers(session: FillSession, members: readonly Member[]): Promise<void> {
  for (const member of members) {
    const { claim, hasData, recovery, mounted } = member;
    if (session.results.some((one) => isSameClaim(one.claim, claim))) continue;
    const isKept = hasData && recovery.overwrites !== true;
    const finding = session.findCopy(formatClaim(claim));
    const copy = await (isKept ? finding.catch(ignoreFailure) : finding);
    if (copy === undefined) {
      if (!hasData && member.nested.length === 0) warnOfEmpty(session, formatClaim(claim));
    } else if (isKept) session.results.push({ claim, node: mounted.node, source: copy, action: "kept" });
    else await fill(session, member, copy);
  }
}

export function warnOfEmpty({ report }: RecoverySession, name: string): void {
  report({
    type: "warning",
    message: `${name} starts empty: its volume has no data, and it is excluded or in no backup`,
  });
}

export async function fill(session: FillSession, member: Member, copy: Copy): Promise<void> {
  const { api, effects = [], signal } = session;
  const { claim, mounted, hasData, recovery } = member;
  const inner = member.nested.filter((one) => session.group.includes(one.claim));
  const nested = member.nested.map((one) => ({
    ...one,
    isRestored: session.group.includes(one.claim) && findRestore(effects, one.claim) !== undefined,
  }));
  const onSwap = async () => {
    await markClaim(session, mounted, copy.snapshot);
    session.onSwap?.();
    if (recovery.overwrites === true)
      await updateRecovery(
        api,
        { claim, command: member.command, recovery: { ...recovery, isSwapping: true } },
        signal,
      );
  };
  const write = {
    copy,
    hasData,
    nested,
    onSwap,
    chooseTimeline: () => chooseTimeline(session, member, copy),
  };
  await runRestoreSequence(session, {
    targets: [createClaimTarget(session, mounted, write)],
    // The claims have their holds already, and `recoverGroup` releases those together.
    hold: (work) => stopPods(session, [claim, ...inner.map(parseHeldClaim)]).then(work),
  });
  session.results.push({
    claim,
    node: mounted.node,
    source: copy,
    action: hasData ? "replaced" : "restored",
  });
  if (isUnpinned(mounted.volume.spec) && listWorkloadNodes(session.castle).length > 1)
    session.report({
      type: "warning",
      message: `${formatClaim(claim)} was restored on ${mounted.node}. Its volume has no node affinity, so a pod on another node finds an empty folder`,
      hint: `select ${mounted.node} in its workload`,
    });
}

async function chooseTimeline(
  { api, signal }: RecoverySession,
  { recovery }: Member,
  { repository, snapshot }: Copy,
): Promise<number | undefined> {
  // Nothing was archived after a save, and a recovery would empty the unlogged tables.
  if (snapshot === recovery.save?.snapshot && recovery.overwrites !== true) return undefined;
  const { metadata } = recovery.saved.claim;
  const database = findDatabase(metadata);
  if (database === undefined || metadata.labels[CLAIM_ROLE] !== "PG_DATA") return undefined;
  const latest = await readTimeline(api, parseHeldClaim({ claim: database }), signal);
  return reserveTimeline(repository, database, latest);
}

/** As `markChecked`. A webhook that stays down does not keep the claim from getting its data. */
export async function markClaim(
  session: RecoverySession,
  mounted: Mounted,
  snapshot?: string,
): Promise<void> {
  const { api, report, signal } = session;
  await withApiRetry(session, () => markChecked(api, mounted, snapshot, signal)).catch((error: unknown) => {
    if (!isFailure(error) || error.details["webhook"] === undefined) throw error;
    const name = formatClaim(mounted.claim);
    report({
      type: "warning",
      message: `${name} gets its data, but castle cannot note that on the claim. ${error.message}`,
    });
  });
}
