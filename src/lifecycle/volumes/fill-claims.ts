import { CastleError } from "../../errors/castle-error.ts";
import { ignoreFailure, isFailure } from "../../errors/failure.ts";
import { listPath } from "../../kubernetes/model/kind.ts";
import { PostgresClusters } from "../../kubernetes/model/operators.ts";
import { find, list } from "../../kubernetes/model/read.ts";
import { PersistentVolumeClaims } from "../../kubernetes/model/storage.ts";
import { Jobs } from "../../kubernetes/model/workload.ts";
import { patchObject } from "../../kubernetes/model/write.ts";
import { changeIfExists } from "../../kubernetes/read-resource.ts";
import { listWorkloadNodes } from "../../spec/workload-nodes.ts";
import { CLAIM_ROLE, INSTANCE, INSTANCE_ROLE } from "../../volumes/claims/base-backup.ts";
import { dropClaim, reserveVolume } from "../../volumes/claims/definitions.ts";
import { type Copy, clearContent, writeContent } from "../../volumes/claims/volume-content.ts";
import { type RecoveryHold, updateRecovery } from "../../volumes/holds.ts";
import { type Claim, formatClaim } from "../../volumes/layout.ts";
import { isUnpinned } from "../../volumes/locations.ts";
import { isSameClaim } from "../../volumes/names.ts";
import { parseHeldClaim, type VolumeRestore } from "../../volumes/restore-plan.ts";
import { stopPods } from "../../volumes/stop-workloads.ts";
import { assertRestorePlanned, findRestore } from "../effects.ts";
import type { Member, RecoverySession } from "./recover-group.ts";

export interface FillSession extends RecoverySession {
  /** Each is added as soon as it is known, so that a retry does not take restored data for data that has survived. */
  readonly results: VolumeRestore[];
  /** The claims that are recovered together. */
  readonly group: readonly string[];
  /** The node of one of them, for a folder whose own node is unknown. */
  readonly node: string | undefined;
}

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

function warnOfEmpty({ report }: RecoverySession, name: string): void {
  report({
    type: "warning",
    message: `${name} starts empty: its volume has no data, and it is excluded or in no backup`,
  });
}

async function fill(session: FillSession, member: Member, copy: Copy): Promise<void> {
  const { api, effects = [], signal } = session;
  const { claim, mounted, hasData, recovery } = member;
  assertRestorePlanned(session, { claim: formatClaim(claim), snapshot: copy.snapshot, hasData });
  const inner = member.nested.filter((one) => session.group.includes(one.claim));
  await stopPods(session, [claim, ...inner.map(parseHeldClaim)]);
  const nested = member.nested.map((one) => ({
    ...one,
    isRestored: session.group.includes(one.claim) && findRestore(effects, one.claim) !== undefined,
  }));
  const onSwap = async () => {
    session.onSwap?.();
    if (recovery.overwrites === true)
      await updateRecovery(
        api,
        { claim, command: member.command, recovery: { ...recovery, isSwapping: true } },
        signal,
      );
  };
  await writeContent(session, mounted, { copy, nested, onSwap });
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
  const survivors = instances.filter(({ isComplete }) => isComplete && !overwrites);
  const writers = survivors.filter(({ data }) => data?.isStandby === false);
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
  await dropInstances(session, lost);
  const [primary] = [...writers, ...survivors];
  // Otherwise the operator knows better.
  if (primary !== undefined && others.length + errors.length === 0 && writers.length <= 1)
    await setPrimary(session, cluster, primary.name, members);
  return fillMembers(session, primary?.data === undefined ? [] : [primary.data]);
}

function readLabel({ recovery }: RecoveryHold, key: string): string {
  return recovery.saved.claim.metadata.labels[key] ?? "";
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
  const members = instances.flatMap((instance) => instance.members);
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
  if (copy === undefined) return startEmpty(session, cluster, instances);
  if (copy.source?.method !== "base-backup") return fillMembers(session, members);
  const target = instances.find(({ name }) => name === parseHeldClaim(copy).name) ?? instances[0];
  if (target?.data === undefined)
    throw new CastleError("volume/not-found", { message: "The database has no claim for its data" });
  await fill(session, target.data, copy);
  for (const member of members)
    if (member !== target.data && member.hasData) await clearContent(session, member.mounted);
  await dropInstances(
    session,
    instances.filter((instance) => instance !== target),
  );
  await setPrimary(session, cluster, target.name, target.members);
}

/** The operator may have adopted the claims by now. Without its status, it follows the Cluster's `bootstrap` again. */
async function startEmpty(
  session: RecoverySession,
  cluster: Claim,
  instances: readonly Instance[],
): Promise<void> {
  const { api, signal } = session;
  await dropInstances(session, instances);
  await patchObject(api, PostgresClusters, { ...cluster, signal }, { status: null });
  warnOfEmpty(session, `The database ${formatClaim(cluster)}`);
}

async function dropInstances(session: RecoverySession, instances: readonly Instance[]): Promise<void> {
  for (const { claim, mounted, hasData, recovery } of instances.flatMap(({ members }) => members)) {
    await mounted.release();
    // The operator may already be cloning to a new claim with this name, and would wait for that Job forever.
    const labelSelector = `${INSTANCE}=${recovery.saved.claim.metadata.labels[INSTANCE]}`;
    const path = `${listPath(Jobs, { namespace: claim.namespace, labelSelector })}&propagationPolicy=Background`;
    await changeIfExists(session.api, { method: "DELETE", path, signal: session.signal });
    await stopPods(session, [claim]);
    const retains = hasData && recovery.overwrites !== true;
    await dropClaim(session, claim, retains);
    if (!retains) await reserveVolume(session.api, mounted.volume.metadata.name, claim, session.signal);
  }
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
