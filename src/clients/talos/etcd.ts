import { CastleError } from "../../support/errors/castle-error.ts";
import { callNode } from "./single-response.ts";
import { calls } from "./calls.ts";
import type { CallSettings, TalosClient } from "./client.ts";
import type { EtcdAlarm } from "./etcd-alarm.ts";
import { listNodeFolder } from "./files.ts";

export interface EtcdMember {
  /** 16 hexadecimal digits, as etcdctl and the Talos tools print it. */
  readonly id: string;
  /** Empty while the member has never started. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  /** A learner has no vote yet. */
  readonly learner: boolean;
}

export interface EtcdStatus {
  /** Bytes on disk, and how many of them hold data. */
  readonly size: number;
  readonly sizeInUse: number;
  readonly raftIndex: bigint;
  /** A missing leader, and the alarms of all members. `etcdAlarms` shows which member raised each. */
  readonly errors: readonly string[];
  readonly storageVersion?: string | undefined;
  readonly id: string;
  /** The id of the leader as this member sees it; undefined: none. */
  readonly leader: string | undefined;
  readonly learner: boolean;
  readonly version: string;
}

export interface MemberQuery extends CallSettings {
  /** The queried member's own view, even without quorum; otherwise the cluster's. */
  readonly local?: boolean;
}

/**
 * etcd's members in the order of their names.
 * @throws CastleError talos/…
 */
export async function etcdMembers(
  client: TalosClient,
  { local, ...settings }: MemberQuery = {},
): Promise<readonly EtcdMember[]> {
  const { members } = await callNode(client, calls.etcdMemberList, { queryLocal: local ?? false }, settings);
  return members
    .map(({ id, hostname, peerUrls, isLearner }) => ({
      id: memberId(id),
      name: hostname,
      peerUrls,
      learner: isLearner,
    }))
    .sort((left, right) => (left.name < right.name ? -1 : 1));
}

/** The etcd data folder. Talos treats a node as new if it is empty. */
const DATA = "/var/lib/etcd";

/**
 * Whether the node's etcd has data, by the same test that Talos uses to choose between joining and resuming. Meaningful
 * once the service has its volumes, that is, from the Preparing state on.
 * @throws CastleError talos/…
 */
export async function etcdHasData(client: TalosClient, settings: CallSettings = {}): Promise<boolean> {
  return (await listNodeFolder(client, DATA, settings)).length > 0;
}

/** The queried member's own state. @throws CastleError talos/… */
export async function etcdStatus(client: TalosClient, settings: CallSettings = {}): Promise<EtcdStatus> {
  const { memberStatus } = await callNode(client, calls.etcdStatus, {}, settings);
  if (memberStatus === null) {
    throw new CastleError("talos/malformed", {
      message: `${client.name} sent an etcd status without a member`,
    });
  }
  const { dbSize, dbSizeInUse, errors, isLearner, leader, raftIndex } = memberStatus;
  return {
    id: memberId(memberStatus.memberId),
    leader: leader === "0" ? undefined : memberId(leader),
    learner: isLearner,
    version: memberStatus.protocolVersion,
    // The oldest etcd that can open its data, such as 3.6.0. Talos 1.10 does not report it.
    ...(memberStatus.storageVersion === "" ? {} : { storageVersion: memberStatus.storageVersion }),
    size: Number(dbSize),
    sizeInUse: Number(dbSizeInUse),
    raftIndex: BigInt(raftIndex),
    errors,
  };
}

/**
 * Permanently removes this control plane from etcd; needs quorum. Its etcd stops and does not restart automatically.
 * @throws CastleError talos/…
 */
export async function etcdLeave(client: TalosClient, settings: CallSettings = {}): Promise<void> {
  await callNode(client, calls.etcdLeaveCluster, {}, settings);
}

/** Removes a member by the ID from `etcdMembers`. Requires quorum. */
export async function etcdRemoveMember(
  client: TalosClient,
  id: string,
  settings: CallSettings = {},
): Promise<void> {
  const request = { memberId: BigInt(`0x${id}`).toString() };
  await callNode(client, calls.etcdRemoveMemberById, request, settings);
}

/**
 * Promotes a learner if it is in sync with the leader.
 * @param etcd a connection to a voter's own etcd, not to the machine API
 * @throws CastleError talos/not-ready if etcd refuses
 */
export async function etcdPromoteMember(
  etcd: TalosClient,
  id: string,
  settings: CallSettings = {},
): Promise<void> {
  await etcd.call(calls.etcdMemberPromote, { ID: BigInt(`0x${id}`).toString() }, settings);
}

/** The alarms of all members, whichever is queried. @throws CastleError talos/… */
export async function etcdAlarms(client: TalosClient, settings: CallSettings = {}): Promise<EtcdAlarm[]> {
  const answer = await callNode(client, calls.etcdAlarmList, {}, settings);
  return answer.memberAlarms.flatMap(({ memberId: member, alarm }) =>
    alarm === "NONE" ? [] : [{ member: memberId(member), alarm }],
  );
}

/** Checks that etcd would accept `etcdEnableDowngrade`, and changes nothing. @throws CastleError talos/… */
export const etcdValidateDowngrade = requestDowngrade(calls.etcdDowngradeValidate);

/**
 * Makes all members convert their data for the previous minor version, such as 3.6. They do so after this returns. The
 * downgrade ends by itself once all of them run that version.
 * @throws CastleError talos/…
 */
export const etcdEnableDowngrade = requestDowngrade(calls.etcdDowngradeEnable);

/** Does nothing if no downgrade is in progress. @throws CastleError talos/… */
export async function etcdCancelDowngrade(client: TalosClient, settings: CallSettings): Promise<void> {
  await callNode(client, calls.etcdDowngradeCancel, {}, settings);
}

function requestDowngrade(method: typeof calls.etcdDowngradeEnable) {
  return async (client: TalosClient, version: string, settings: CallSettings): Promise<void> => {
    await callNode(client, method, { version }, settings);
  };
}

function memberId(decimal: string): string {
  return BigInt(decimal).toString(16).padStart(16, "0");
}
