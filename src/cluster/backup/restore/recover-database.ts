import { CastleError } from "../../../support/errors/castle-error.ts";
import { isFailure } from "../../../support/errors/failure.ts";
import { PostgresClusters } from "../../../clients/kubernetes/model/operators.ts";
import { find, list } from "../../../clients/kubernetes/model/read.ts";
import { PersistentVolumeClaims } from "../../../clients/kubernetes/model/storage.ts";
import { patchObject } from "../../../clients/kubernetes/model/write.ts";
import { CLAIM_ROLE, INSTANCE, INSTANCE_ROLE } from "../volumes/claims/base-backup.ts";
import { type Copy, clearContent, inspectContent } from "../volumes/claims/volume-content.ts";
import { findOwnArchive } from "../volumes/claims/wal-archive.ts";
import { type RecoveryHold, readLabel } from "../volumes/holds.ts";
import { type Claim, formatClaim } from "../../../manifests/platform/storage/layout.ts";
import { parseHeldClaim } from "./place-volumes.ts";
import { deleteJobs, dropInstances } from "./drop-instances.ts";
import type { FillSession, Member, RecoverySession } from "./recovery-session.ts";
import { fill, fillMembers, warnOfEmpty } from "./fill-claims.ts";
import { awaitOwnRecovery } from "./own-recovery.ts";

interface DatabaseClaims {
  readonly holds: readonly RecoveryHold[];
  readonly members: readonly Member[];
  /** Why the other held claims could not be read. */
  readonly errors: readonly unknown[];
}

/** One instance of a CloudNativePG cluster, all of whose held claims were read. */
interface Instance {
  readonly name: string;
  readonly members: readonly Member[];
  readonly data: Member | undefined;
  readonly isComplete: boolean;
}

/**
 * CloudNativePG never starts an instance on an empty claim, but clones one whose claims are gone. So an instance that has
 * survived, or else the backup, becomes the primary, and the claims without data are deleted.
 */
export async function recoverDatabase(
  session: FillSession,
  database: string,
  claims: DatabaseClaims,
): Promise<void> {
  const { holds, members, errors } = claims;
  const cluster = parseHeldClaim({ claim: database });
  const instances = listInstances(claims);
  const overwrites = holds.every(({ recovery }) => recovery.overwrites === true);
  const others = overwrites ? [] : await listOtherInstances(session, cluster, holds);
  const complete = instances.filter(({ isComplete }) => isComplete && !overwrites);
  // An interrupted restore may have written replicas too, which cannot follow the new timeline.
  const restored = complete.filter(({ data }) => data?.isRecovering === true);
  const survivors = restored.length === complete.filter(isWriter).length && restored[0] ? restored : complete;
  const writers = survivors.filter(isWriter);
  // The instance that was not read may be the primary.
  if (errors.length > 0 && writers.length + others.length === 0) throw errors[0];
  if (survivors.length + others.length === 0) return restoreDatabase(session, cluster, instances);
  for (const error of errors) {
    if (!isFailure(error)) throw error;
    session.report({
      type: "warning",
      message: `An instance of the database ${database} was not checked. ${error.message}`,
    });
  }
  const lost = instances.filter((instance) => !survivors.includes(instance));
  await dropInstances(session, cluster, listMembers(lost));
  const [primary] = [...writers, ...survivors];
  // If an instance was not read, or several were primaries, the choice is left to the operator.
  if (primary !== undefined && others.length + errors.length === 0 && writers.length <= 1)
    await setPrimary(session, cluster, primary.name, members);
  return fillMembers(session, primary?.data === undefined ? [] : [primary.data]);
}

function isWriter({ data }: Instance): boolean {
  return data?.isStandby === false;
}

function listMembers(instances: readonly Instance[]): readonly Member[] {
  return instances.flatMap(({ members }) => members);
}

function listInstances({ holds, members: all }: DatabaseClaims): readonly Instance[] {
  return [...new Set(holds.map((hold) => readLabel(hold, INSTANCE)))].toSorted().flatMap((name) => {
    const isOwn = (hold: RecoveryHold) => readLabel(hold, INSTANCE) === name;
    const members = all.filter(isOwn);
    if (members.length < holds.filter(isOwn).length) return [];
    const data = members.find((member) => readLabel(member, CLAIM_ROLE) === "PG_DATA");
    // After a restore, the instance moves its write-ahead log to its own volume when it starts.
    const isOptional = (member: Member) =>
      readLabel(member, CLAIM_ROLE) === "PG_WAL" && data?.needsWal === false;
    return {
      name,
      members,
      data,
      isComplete:
        data?.isDatabase === true && members.every((member) => member.hasData || isOptional(member)),
    };
  });
}

/** The instances without a hold, such as those on the nodes that were not replaced. */
async function listOtherInstances(
  { api, signal }: RecoverySession,
  { namespace, name }: Claim,
  holds: readonly RecoveryHold[],
) {
  const labelSelector = `cnpg.io/cluster=${name},${CLAIM_ROLE}=PG_DATA`;
  return (await list(api, PersistentVolumeClaims, { namespace, labelSelector, signal })).filter(
    ({ metadata }) =>
      metadata.annotations["cnpg.io/pvcStatus"] === "ready" &&
      holds.every((hold) => readLabel(hold, INSTANCE) !== metadata.name),
  );
}

async function restoreDatabase(
  session: FillSession,
  cluster: Claim,
  instances: readonly Instance[],
): Promise<void> {
  const members = listMembers(instances);
  const copy = (await Promise.all(members.map(({ claim }) => session.findCopy(formatClaim(claim))))).find(
    (one) => one !== undefined,
  );
  const partial = members.find(
    ({ hasData, recovery }) => hasData && (recovery.overwrites !== true || copy === undefined),
  );
  if (partial !== undefined) {
    if (members.some(({ recovery }) => session.isGivenUp(recovery))) return;
    throw new CastleError("volume/not-restored", {
      message: `${formatClaim(partial.claim)} has data, but no instance of its database is complete`,
      hint: `bring its other volumes back, or replace the database with its backup: castle volumes restore ${formatClaim(partial.claim)}`,
    });
  }
  if (copy === undefined) return leaveToOperator(session, cluster, instances);
  const target =
    copy.source?.method === "base-backup"
      ? await restoreBaseBackup(session, instances, copy)
      : await restoreFiles(session, instances);
  if (target === undefined) return;
  await dropInstances(session, cluster, listMembers(instances.filter((instance) => instance !== target)));
  await setPrimary(session, cluster, target.name, target.members);
  // The operator may have begun a recovery of its own, which would move the restored files aside.
  await deleteJobs(session, cluster.namespace, target.name);
}

async function restoreBaseBackup(
  session: FillSession,
  instances: readonly Instance[],
  copy: Copy,
): Promise<Instance> {
  const target = instances.find(({ name }) => name === parseHeldClaim(copy).name) ?? instances[0];
  if (target?.data === undefined)
    throw new CastleError("volume/not-found", { message: "The database has no claim for its data" });
  await fill(session, target.data, copy);
  for (const member of listMembers(instances))
    if (member !== target.data && member.hasData) await clearContent(session, member.mounted);
  return target;
}

/** Only its files show which instance was the primary. @returns undefined if none was, as in a replica cluster */
async function restoreFiles(
  session: FillSession,
  instances: readonly Instance[],
): Promise<Instance | undefined> {
  await fillMembers(session, listMembers(instances));
  const wasPrimary = ({ data }: Instance) =>
    Number(data !== undefined && readLabel(data, INSTANCE_ROLE) === "primary");
  for (const instance of instances.toSorted((one, other) => wasPrimary(other) - wasPrimary(one))) {
    const content = instance.data && (await inspectContent(session, instance.data.mounted));
    if (content?.isDatabase === true && !content.isStandby) return instance;
  }
  return undefined;
}

/** The operator may have adopted the claims by now. Without its status, it follows the Cluster's `bootstrap` again. */
async function leaveToOperator(
  session: RecoverySession,
  cluster: Claim,
  instances: readonly Instance[],
): Promise<void> {
  const { api, report, signal } = session;
  const members = listMembers(instances);
  const archive = members.some(({ recovery }) => session.isGivenUp(recovery))
    ? undefined
    : members.map(({ recovery }) => findOwnArchive(recovery.saved.walArchive)).find(Boolean);
  const [claim = cluster] = instances.flatMap(({ data }) => data?.claim ?? []);
  if (archive !== undefined) await awaitOwnRecovery(session, { cluster, claim, archive });
  await dropInstances(session, cluster, members);
  await patchObject(api, PostgresClusters, { ...cluster, signal }, { status: null });
  if (archive === undefined) return warnOfEmpty(session, `The database ${formatClaim(cluster)}`);
  report({
    type: "warning",
    message: `CloudNativePG recovers the database ${formatClaim(cluster)} from its WAL archive ${archive.name}`,
    hint: `follow it with castle kubectl -- -n ${cluster.namespace} get clusters.postgresql.cnpg.io ${cluster.name}. If it fails, castle volumes restore ${formatClaim(claim)} restores castle's backup`,
  });
}

/** The labels decide if the Cluster does not exist yet. */
async function setPrimary(
  { api, signal }: RecoverySession,
  cluster: Claim,
  name: string,
  members: readonly Member[],
): Promise<void> {
  for (const member of members) {
    const role = readLabel(member, INSTANCE) === name ? "primary" : "replica";
    const metadata = {
      labels: { role, [INSTANCE_ROLE]: role },
      annotations: role === "primary" ? { "cnpg.io/pvcStatus": "ready" } : {},
    };
    await patchObject(api, PersistentVolumeClaims, { ...member.claim, signal }, { metadata });
  }
  const current = (await find(api, PostgresClusters, { ...cluster, signal }))?.status;
  if ([current?.targetPrimary, current?.currentPrimary].some((one) => (one ?? name) !== name))
    await patchObject(
      api,
      PostgresClusters,
      { ...cluster, signal },
      { status: { currentPrimary: name, targetPrimary: name } },
    );
}
