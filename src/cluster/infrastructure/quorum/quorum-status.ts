import type { quorumStatus } from "../documents.ts";
import type { Infer } from "../../../support/documents.ts";

/** One member of etcd as the planner counts it. */
export interface Voter {
  /** A stable identifier: the etcd member ID, 16 hexadecimal digits. */
  readonly id: string;
  /** Takes part in votes now: started, reachable, and following the leader. */
  readonly healthy: boolean;
}

/** The voters, and the learners that are waiting for promotion. */
export interface VotingMembers {
  readonly voters: readonly Voter[];
  readonly learners: readonly Voter[];
}

/** The quorum calculation. All values are numbers of voters. */
export type QuorumStatus = Infer<typeof quorumStatus>;

/** Raft's majority: (n / 2) + 1, rounded down. */
export function majority(voters: number): number {
  return Math.floor(voters / 2) + 1;
}

export function getQuorumStatus({ voters }: VotingMembers): QuorumStatus {
  const healthy = voters.filter((voter) => voter.healthy).length;
  const quorum = majority(voters.length);
  return { voters: voters.length, healthy, quorum, tolerance: healthy - quorum };
}

/** Whether enough voters are healthy for quorum. */
export function hasQuorum({ tolerance }: QuorumStatus): boolean {
  return tolerance >= 0;
}

/** For display: "3 voters, 2 healthy, quorum 2, tolerance 0". */
export function formatQuorum({ voters, healthy, quorum, tolerance }: QuorumStatus): string {
  const rest = tolerance < 0 ? `${-tolerance} short of quorum` : `tolerance ${tolerance}`;
  return `${voters} ${voters === 1 ? "voter" : "voters"}, ${healthy} healthy, quorum ${quorum}, ${rest}`;
}
