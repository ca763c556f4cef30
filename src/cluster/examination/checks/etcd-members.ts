import { controlPlanes } from "../../../spec/control-planes.ts";
import { type Examination, reachableControlPlanes } from "../examination.ts";
import { critical, suggest } from "../advice.ts";
import { type FindingBody, needsControlPlanes, onCluster, type Rule } from "../rule.ts";
import type { EtcdMember } from "../../../clients/talos/etcd.ts";

/** Unlike `talosctl health`, this also detects an unknown member that has a control plane's address. */
export const etcdMembers: Rule = {
  id: "etcd-members",
  title: "etcd members match the control planes in castle.yaml, can vote, and agree on the member list",
  unknown: needsControlPlanes,
  diagnose: onCluster((examination) => {
    const lists = collectMemberLists(examination);
    const first = lists[0];
    if (first === undefined) return { unknown: "no control plane returned the etcd member list" };
    return [...findDisagreement(lists), ...compareWithSpec(examination, first)];
  }),
};

interface MemberList {
  readonly reporter: string;
  readonly members: readonly EtcdMember[];
}

function collectMemberLists(examination: Examination): readonly MemberList[] {
  return reachableControlPlanes(examination).flatMap(({ node, etcd }) =>
    etcd === undefined ? [] : [{ reporter: node.name, members: etcd.members }],
  );
}

function findDisagreement(lists: readonly MemberList[]): FindingBody[] {
  const texts = lists.map(({ reporter, members }) => ({
    reporter,
    text: members
      .map(({ id }) => id)
      .sort()
      .join(" "),
  }));
  if (new Set(texts.map(({ text }) => text)).size <= 1) return [];
  return texts.map(({ reporter, text }) =>
    critical(reporter, `its etcd member list differs from the others: ${text}`, suggest("castle ghosts")),
  );
}

function compareWithSpec({ castle }: Examination, { members }: MemberList): FindingBody[] {
  const expected = controlPlanes(castle);
  const missing = expected.filter(
    ({ name }) => !members.some((member) => member.name === name && !member.learner),
  );
  const strange = members.filter(({ name }) => !expected.some((node) => node.name === name));
  return [
    ...missing.map(({ name }) => critical(name, "it is not a voting etcd member", suggest("castle ghosts"))),
    ...strange.map(({ id, name, peerUrls }) =>
      critical(
        name === "" ? id : name,
        `etcd has a member that is not in castle.yaml: ${id}, peer ${peerUrls.join(", ")}`,
        suggest("castle ghosts --cure"),
      ),
    ),
  ];
}
