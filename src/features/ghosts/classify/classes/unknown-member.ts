import type { Ghost } from "../ghost.ts";
import type { MembershipReport } from "../membership-report.ts";
import {
  findExpectedByAddress,
  findExpectedByName,
  formatMember,
  listEtcdMembers,
} from "../report-queries.ts";

/** G3: a member whose name and address are both missing from the spec. It only reduces fault tolerance. */
export function findUnknownMembers(membership: MembershipReport): Ghost[] {
  return listEtcdMembers(membership).flatMap((member): Ghost | [] => {
    const known =
      findExpectedByName(membership, member.name) !== undefined ||
      findExpectedByAddress(membership, member.peers) !== undefined;
    // A learner without a name has its own class.
    if (known || (member.name === "" && member.learner)) return [];
    const named = member.name === "" ? "" : `is named ${member.name} or `;
    return {
      class: "G3",
      title: "A member is not listed in castle.yaml",
      subject: member.name === "" ? member.id : member.name,
      state: { kind: "ghost" },
      evidence: [
        { source: "etcd", fact: formatMember(member) },
        { source: "spec", fact: `no node ${named}has ${member.peers.join(", ")}` },
      ],
      cures: [{ kind: "remove-member", member: member.id }],
    };
  });
}
