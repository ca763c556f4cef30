import { assessJoining, type Ghost } from "../ghost.ts";
import type { MembershipReport } from "../membership-report.ts";
import {
  citeService,
  findExpectedByName,
  findNodeReport,
  formatMember,
  isJoining,
  listEtcdMembers,
} from "../report-queries.ts";

/** Seconds that Talos may take to remove its old member and rejoin, which requires quorum. */
export const SAME_NAME_TIMEOUT_S = 60;

/** G1: a machine came back with an empty disk under its old name; etcd still lists its old member. */
export function findSameName(membership: MembershipReport): Ghost[] {
  return listEtcdMembers(membership).flatMap((member): Ghost | [] => {
    const expected = findExpectedByName(membership, member.name);
    const node = expected && findNodeReport(membership, expected.name);
    if (expected === undefined || !member.peers.includes(expected.address)) return [];
    if (node?.answer !== "trusted" || !isJoining(node.etcd)) return [];
    if (node.etcd.logFindings.includes("removed")) return [];
    // With a different hostname, Talos does not recognize the member as its own.
    if (node.hostname !== undefined && node.hostname !== member.name) return [];
    return {
      class: "G1",
      title: "A node with an empty disk joins under the name of its own old member",
      subject: expected.name,
      ...assessJoining(member.id, node.etcd.seconds ?? 0, SAME_NAME_TIMEOUT_S),
      evidence: [
        { source: "spec", fact: `${expected.name} is a control plane on ${expected.address}` },
        { source: "etcd", fact: formatMember(member) },
        ...citeService(node),
      ],
    };
  });
}
