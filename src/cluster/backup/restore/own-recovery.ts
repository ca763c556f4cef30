import type { WalArchive } from "../../../formats/backup/contents.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import type { Api } from "../../../clients/kubernetes/model/read.ts";
import { tryPoll } from "../../../support/poll.ts";
import { RECOVERY_GUIDE, readRecovery, type ArchiveRecovery } from "../volumes/claims/wal-archive.ts";
import { type Claim, formatClaim } from "../../../manifests/platform/storage/layout.ts";
import { RESTORE_FROM_ANNOTATION } from "../../../formats/kubernetes-keys.ts";
import type { RecoverySession } from "./recovery-session.ts";

interface LostDatabase {
  readonly cluster: Claim;
  /** One of its claims. */
  readonly claim: Claim;
  readonly archive: WalArchive;
}

const POLL_INTERVAL_MS = 2_000;

/**
 * Returns if the operator would recover the database from its archive, and not start it empty or with older data.
 * The owner may have changed the Cluster in Git, so this waits until that has been applied.
 * @throws CastleError volume/not-restored
 */
export async function awaitOwnRecovery(
  {
    api,
    report,
    signal,
    startAfter = Promise.resolve(),
    timeout,
  }: Pick<RecoverySession, "report" | "signal" | "startAfter" | "timeout"> & { readonly api: Api },
  { cluster, claim, archive }: LostDatabase,
): Promise<void> {
  const [name, restore] = [formatClaim(cluster), `castle volumes restore ${formatClaim(claim)}`];
  let found: ArchiveRecovery | undefined;
  let isApplied = false;
  void startAfter.then(() => (isApplied = true));
  const check = async () => {
    const isFinal = isApplied;
    found = await readRecovery(api, cluster, archive, signal);
    if (found !== undefined && (isFinal || (found.defect ?? found.obstacle) === undefined)) return true;
    report({ type: "progress", id: "recover-claims", message: `waiting for the Cluster ${name}` });
    return undefined;
  };
  const exists = await tryPoll(check, { interval: POLL_INTERVAL_MS, timeout, startAfter, signal });
  const { defect, obstacle } = found ?? archive;
  if (defect !== undefined)
    throw new CastleError("volume/not-restored", {
      message: `The WAL archive ${archive.name} of the database ${name} may be older than castle's backup: ${defect}`,
      hint: `to get castle's backup, which leaves the archive as it is: ${restore}. To use the archive anyway, annotate the Cluster with ${RESTORE_FROM_ANNOTATION}=archive`,
    });
  if (obstacle !== undefined)
    throw new CastleError("volume/not-restored", {
      message: `The database ${name} would not recover from its WAL archive ${archive.name}: ${obstacle}`,
      hint: `to get castle's older backup: ${restore}. To get the newest data, let the Cluster recover from that archive; see ${RECOVERY_GUIDE}`,
    });
  if (exists === undefined)
    report({
      type: "warning",
      message: `The Cluster ${name} does not exist yet. Without its former bootstrap.recovery, it would start empty`,
    });
}
