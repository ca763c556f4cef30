import type { Ghost } from "../ghost.ts";
import type { MembershipReport } from "../membership-report.ts";
import { formatMember, listEtcdMembers, formatEtcdService } from "../report-queries.ts";

/** G5: a node boots with the data of a removed member, so its etcd exits immediately on every start. */
export function findRemovedData(membership: MembershipReport): Ghost[] {
  return membership.nodes.flatMap(({ name, answer, etcd }): Ghost | [] => {
    if (answer !== "trusted" || !(etcd?.logFindings.includes("removed") === true)) return [];
    const members = listEtcdMembers(membership);
    // Between crashes it responds briefly, with the ID of the removed member.
    if (members.some(({ id }) => id === etcd.member)) return [];
    // The member that it ran as after the removal, before the old data came back.
    const later = members.find((member) => member.name === name);
    return {
      class: "G5",
      title: "A node starts with the data of a member that was removed",
      subject: name,
      state: { kind: "ghost" },
      evidence: [
        { source: "machine", fact: `${name}: ${formatEtcdService(etcd)}` },
        {
          source: "etcd",
          fact:
            later === undefined
              ? `no member is named ${name}`
              : `${formatMember(later)}, which is a different member`,
        },
      ],
      cures: [
        ...(later === undefined ? [] : [{ kind: "remove-member" as const, member: later.id }]),
        { kind: "wipe-etcd", node: name },
      ],
    };
  });
}
