import { assessJoining, type Ghost } from "../ghost.ts";
import type { ExpectedNode, MembershipReport } from "../membership-report.ts";
import {
  citeService,
  findExpectedByAddress,
  findNodeReport,
  formatMember,
  listEtcdMembers,
} from "../report-queries.ts";
import type { Evidence } from "../../documents.ts";

/** Seconds after which a voter that never started is a ghost: an operator who adds one by hand starts it next. */
const UNSTARTED_TIMEOUT_S = 30;

/**
 * G2: a member with a different name uses the peer address of a node that wants to join. Talos removes only members
 * with the node's own name, so this state never resolves on its own.
 */
export function findSamePeer(membership: MembershipReport): Ghost[] {
  return listEtcdMembers(membership).flatMap((member): Ghost | [] => {
    const expected = findExpectedByAddress(membership, member.peers);
    const unstarted = member.name === "";
    if (expected === undefined || (unstarted && member.learner)) return [];
    const node = findNodeReport(membership, expected.name);
    // Talos matches members by hostname. If the node runs this very member, it is not a ghost.
    const caller = node?.hostname ?? expected.name;
    if (member.name === caller || node?.etcd?.member === member.id) return [];
    // This member's machine now has a disk from another cluster, which is a separate class.
    if (node?.answer === "foreign") return [];
    return {
      class: "G2",
      title: "A member with a different name uses the address of a node in castle.yaml",
      subject: unstarted ? member.id : member.name,
      // A voter that never started may just have been added by hand, and start soon.
      ...assessJoining(member.id, unstarted ? (member.seconds ?? 0) : Infinity, UNSTARTED_TIMEOUT_S),
      evidence: [
        { source: "etcd", fact: formatMember(member) },
        ownership(expected, caller),
        ...citeService(node),
      ],
    };
  });
}

function ownership({ address, name }: ExpectedNode, caller: string): Evidence {
  const called = caller === name ? "" : `, whose hostname is ${caller}`;
  return { source: "spec", fact: `${address} belongs to ${name}${called}` };
}
