import type { Ghost } from "../ghost.ts";
import type { NodeReport, MembershipReport } from "../membership-report.ts";
import { findExpectedByName, formatMember, listEtcdMembers, findNodeReport } from "../report-queries.ts";

/**
 * The first 3.5 release that deletes removed members from the store that 3.6 reads. Source:
 * etcd.io/blog/2025/zombie_members_upgrade
 */
const REPAIRED = "3.5.26";

const TITLE = "A removed member reappeared after the upgrade from etcd 3.5 to 3.6";

/**
 * G6: members that were removed under etcd 3.5 reappear, because 3.6 reads a different store. While both versions run,
 * their member lists differ; after the upgrade they agree, and one node is listed as two members.
 */
export function findZombies(membership: MembershipReport): Ghost[] {
  const old = membership.nodes.filter(({ etcd }) => etcd?.version?.startsWith("3.5.") === true);
  return old.length > 0 ? findContradicted(membership, old) : findDuplicated(membership);
}

function findContradicted(membership: MembershipReport, old: readonly NodeReport[]): Ghost[] {
  const { etcd } = membership;
  if (etcd === undefined) return [];
  const listed = new Set(etcd.members.map(({ id }) => id));
  const resurrected = new Map<string, string[]>();
  for (const { node, members } of etcd.contradictions) {
    if (findNodeReport(membership, node)?.etcd?.version?.startsWith("3.5.") !== false) continue;
    for (const id of members) {
      if (!listed.has(id)) resurrected.set(id, [...(resurrected.get(id) ?? []), node]);
    }
  }
  const version = (node: string) => findNodeReport(membership, node)?.etcd?.version ?? "unknown";
  const cite = (node: string, claim: string) =>
    ({ source: "etcd", fact: `${node}, etcd ${version(node)}, ${claim}` }) as const;
  return [...resurrected].map(
    ([id, nodes]): Ghost => ({
      class: "G6",
      title: TITLE,
      subject: id,
      state: { kind: "ghost" },
      evidence: [
        ...nodes.map((node) => cite(node, `lists member ${id}`)),
        ...old.map(({ name }) => cite(name, "does not")),
      ],
      cures: [{ kind: "block-upgrade", until: REPAIRED }],
    }),
  );
}

/** A node that runs as one voter and is also listed as a second one. */
function findDuplicated(membership: MembershipReport): Ghost[] {
  const members = listEtcdMembers(membership);
  return members.flatMap((member): Ghost | [] => {
    const expected = findExpectedByName(membership, member.name);
    if (expected === undefined || !member.peers.includes(expected.address)) return [];
    const own = findNodeReport(membership, expected.name)?.etcd?.member;
    const runs = members.find(({ id }) => id === own);
    if (runs === undefined || runs.id === member.id) return [];
    return {
      class: "G6",
      title: TITLE,
      subject: member.id,
      state: { kind: "ghost" },
      evidence: [
        { source: "etcd", fact: formatMember(member) },
        { source: "machine", fact: `${expected.name} runs as ${formatMember(runs)}` },
      ],
      cures: [{ kind: "remove-member", member: member.id }],
    };
  });
}
