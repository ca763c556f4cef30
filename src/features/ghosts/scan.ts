import { known } from "../../spec/known.ts";
import { classify } from "./classify/classify.ts";
import { assessQuorum, type Quorum } from "./classify/quorum.ts";
import type { MembershipReport } from "./classify/membership-report.ts";
import { findRecoveryOptions } from "./classify/recovery-options.ts";
import { tryPoll } from "../../support/poll.ts";
import { type ReportSources, collectReport } from "./membership-report.ts";
import type { RecoveryOption } from "./documents.ts";
import type { AssessedGhost } from "./classify/ghost.ts";

/** The result of one scan. */
export interface GhostScan {
  readonly report: MembershipReport;
  readonly ghosts: readonly AssessedGhost[];
  readonly quorum: Quorum;
  /** Only if the quorum is lost. */
  readonly waysOut: readonly RecoveryOption[];
  /** From the first query to the result. */
  readonly milliseconds: number;
}

/** Long enough for several elections: scanning a cluster whose leader crashed takes half of this time. */
const ELECTION_TIMEOUT_MS = 3_000;

/**
 * Queries all sources and looks for ghosts in their responses. Changes nothing.
 * @param elections milliseconds for which a cluster without a leader is scanned again
 */
export async function scanForGhosts(
  sources: ReportSources,
  elections = ELECTION_TIMEOUT_MS,
): Promise<GhostScan> {
  const start = performance.now();
  const collect = async () => {
    const latest = await collectReport(sources);
    return hasLeader(latest) || performance.now() - start > elections ? latest : undefined;
  };
  const report = known(await tryPoll(collect, { interval: 200, timeout: Infinity, signal: sources.signal }));
  const ghosts = classify(report);
  const quorum = assessQuorum(report);
  const milliseconds = Math.round(performance.now() - start);
  const backup = quorum.state === "lost" ? await sources.newestBackup?.() : undefined;
  return {
    report,
    ghosts,
    quorum,
    waysOut: findRecoveryOptions(report, quorum, backup),
    milliseconds,
  };
}

/** Without etcd there is no leader to wait for. */
function hasLeader(report: MembershipReport): boolean {
  const { state } = assessQuorum(report);
  return state === "holds" || state === "unknown";
}
