import { assessJoining, type Ghost } from "../ghost.ts";
import type { MembershipReport } from "../membership-report.ts";
import {
  citeService,
  findExpectedByAddress,
  findNodeReport,
  formatMember,
  listEtcdMembers,
} from "../report-queries.ts";
import type { Evidence } from "../../documents.ts";

/** Seconds after which a learner that never started is a ghost: healthy ones take up to 20. */
export const UNSTARTED_TIMEOUT_S = 30;

/** G4: a learner that was added and never started. etcd allows one learner at a time, so it blocks every join. */
export function findStuckLearners(membership: MembershipReport): Ghost[] {
  return listEtcdMembers(membership).flatMap((member): Ghost | [] => {
    if (!member.learner || member.name !== "") return [];
    const expected = findExpectedByAddress(membership, member.peers);
    const node = expected && findNodeReport(membership, expected.name);
    const owner: Evidence =
      expected === undefined
        ? { source: "spec", fact: `no node has ${member.peers.join(", ")}` }
        : { source: "spec", fact: `${expected.address} belongs to ${expected.name}` };
    return {
      class: "G4",
      title: "A learner that never started blocks other members from joining",
      subject: expected?.name ?? member.id,
      ...assessJoining(member.id, member.seconds ?? node?.etcd?.seconds ?? 0, UNSTARTED_TIMEOUT_S),
      evidence: [{ source: "etcd", fact: formatMember(member) }, owner, ...citeService(node)],
    };
  });
}
