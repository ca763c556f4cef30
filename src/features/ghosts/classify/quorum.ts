import {
  type QuorumStatus,
  hasQuorum,
  majority,
  getQuorumStatus,
} from "../../../cluster/infrastructure/quorum/quorum-status.ts";
import { countVotingMembers } from "./classify.ts";
import type { MembershipReport } from "./membership-report.ts";

/** Whether etcd has quorum, as far as is known. */
export interface Quorum {
  /**
   * `leaderless`: there is no leader at the moment, but enough members to elect one. `lost`: too few of them are left.
   * `unknown`: no node reported on etcd, for example before bootstrap.
   */
  readonly state: "holds" | "leaderless" | "lost" | "unknown";
  /** Without a leader there is no list of members: the control planes of the spec count as voters. */
  readonly status: QuorumStatus | undefined;
}

export function assessQuorum(membership: MembershipReport): Quorum {
  if (membership.etcd !== undefined) {
    return { state: "holds", status: getQuorumStatus(countVotingMembers(membership)) };
  }
  const alive = membership.nodes.filter(({ etcd }) => etcd?.member !== undefined).length;
  if (alive === 0) return { state: "unknown", status: undefined };
  const voters = membership.spec.filter(({ role }) => role === "controlplane").length;
  const quorum = majority(voters);
  const status = { voters, healthy: alive, quorum, tolerance: alive - quorum };
  return { state: hasQuorum(status) ? "leaderless" : "lost", status };
}
