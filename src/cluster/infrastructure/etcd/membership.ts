import type { CastleNode, Castle } from "../../../spec/castle.ts";
import { controlPlanes } from "../../../spec/control-planes.ts";
import {
  type EtcdMember,
  type EtcdStatus,
  etcdAlarms,
  etcdMembers,
  etcdStatus,
} from "../../../clients/talos/etcd.ts";
import { alarmsRaisedBy, canVote } from "../../../clients/talos/etcd-alarm.ts";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import { firstSuccess } from "../../../support/errors/first-success.ts";
import type { CallSettings } from "../../../clients/talos/client.ts";
import type { CastleRun } from "../castle-run.ts";
import type { NodeClients } from "../node-clients.ts";
import type { VotingMembers } from "../quorum/quorum-status.ts";

/** Milliseconds for a control plane to report its members. */
const ANSWER_TIMEOUT_MS = 3_000;

/** The members that the cluster agrees on, and which of them are healthy according to their own nodes. */
export interface EtcdMembership {
  readonly electorate: VotingMembers;
  readonly members: readonly EtcdMember[];
}

export type MembershipRun = Pick<CastleRun, "castle" | "signal">;

/** @returns undefined if no control plane reports its members: there is no etcd, or it has no quorum */
export async function readEtcdMembership(
  run: MembershipRun,
  clients: NodeClients,
): Promise<EtcdMembership | undefined> {
  const members = await readMembers(run, clients);
  if (members === undefined) return undefined;
  const healthyIds = await Promise.all([
    ...controlPlanes(run.castle).map((node) => readHealthyMember(run, clients, node)),
    ...findUnknownMembers(members, run.castle).map((member) => readHealthyStranger(run, clients, member)),
  ]);
  const healthy = new Set(healthyIds.flat());
  const listMembers = (learner: boolean) =>
    members
      .filter((member) => member.learner === learner)
      .map(({ id }) => ({ id, healthy: healthy.has(id) }));
  return { electorate: { voters: listMembers(false), learners: listMembers(true) }, members };
}

/** The member list from the first control plane that responds; undefined: none does. */
export async function readMembers(
  { castle, signal }: MembershipRun,
  clients: NodeClients,
): Promise<readonly EtcdMember[] | undefined> {
  const queries = controlPlanes(castle).map(async (node) =>
    etcdMembers(await clients.trusted(node), { signal, deadline: ANSWER_TIMEOUT_MS }),
  );
  return firstSuccess(queries);
}

/** The member that runs on this node, found by its name, or by its address while it has no name. */
export function findMember(
  { members }: Pick<EtcdMembership, "members">,
  node: CastleNode,
): EtcdMember | undefined {
  return (
    members.find(({ name }) => name === node.name) ??
    members.find((member) => hasAddress(member, node.address))
  );
}

export function hasAddress(member: EtcdMember, address: string): boolean {
  return listPeerHosts(member).includes(address);
}

/** The member's id if its own node reports it healthy; otherwise nothing. */
async function readHealthyMember(
  { signal }: MembershipRun,
  clients: NodeClients,
  node: CastleNode,
): Promise<readonly string[]> {
  const status = await readMemberStatus(clients, node, signal);
  if (status?.leader === undefined) return [];
  // The list of alarms is needed only if there are any.
  const alarms = async () =>
    status.errors.length === 0
      ? []
      : etcdAlarms(await clients.trusted(node), { signal, deadline: ANSWER_TIMEOUT_MS });
  const activeAlarms = await alarms().catch(ignoreFailure);
  return activeAlarms !== undefined && canVote(status, alarmsRaisedBy(status, activeAlarms))
    ? [status.id]
    : [];
}

/** The same for a member that the spec does not contain, assessed as in `castle ghosts`. */
async function readHealthyStranger(
  { signal }: MembershipRun,
  clients: NodeClients,
  member: EtcdMember,
): Promise<readonly string[]> {
  const votes = await isVoting(clients, member, { signal, deadline: UNKNOWN_MEMBER_TIMEOUT_MS }).catch(
    ignoreFailure,
  );
  return votes === true ? [member.id] : [];
}

/** The status of a control plane's etcd; undefined: it does not respond. */
export async function readMemberStatus(
  clients: NodeClients,
  node: Pick<CastleNode, "name" | "address">,
  signal: AbortSignal,
): Promise<EtcdStatus | undefined> {
  const query = async () => etcdStatus(await clients.trusted(node), { signal, deadline: ANSWER_TIMEOUT_MS });
  return query().catch(ignoreFailure);
}

/** Milliseconds for an unknown machine to respond. */
export const UNKNOWN_MEMBER_TIMEOUT_MS = 1_000;

/** Members on machines that the spec does not contain. If they are alive, their votes count. */
export function findUnknownMembers(
  members: readonly EtcdMember[],
  { nodes }: Pick<Castle, "nodes">,
): readonly EtcdMember[] {
  const known = new Set(nodes.map(({ address }) => address));
  return members.filter(
    (member) => member.name !== "" && !listPeerHosts(member).some((peer) => known.has(peer)),
  );
}

/**
 * Whether an unknown member takes part in votes. If it does, it accepts this cluster's certificates.
 * @throws CastleError if it does not respond
 */
export async function isVoting(
  clients: NodeClients,
  member: EtcdMember,
  settings: CallSettings,
): Promise<boolean> {
  const [address] = listPeerHosts(member);
  if (address === undefined) return false;
  const status = await etcdStatus(await clients.trusted({ name: address, address }), settings);
  return status.id === member.id && !status.learner && status.leader !== undefined;
}

/** Hosts of a member's peer URLs. */
export function listPeerHosts({ peerUrls }: EtcdMember): readonly string[] {
  return peerUrls.flatMap((url) => (URL.canParse(url) ? [new URL(url).hostname] : []));
}
