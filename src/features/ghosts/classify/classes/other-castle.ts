import type { Ghost } from "../ghost.ts";
import type { Member, NodeReport, MembershipReport } from "../membership-report.ts";
import { findExpectedByName, formatMember, listEtcdMembers, formatEtcdService } from "../report-queries.ts";
import type { Evidence } from "../../documents.ts";

/** G8: a machine that has a disk from another cluster, with a different CA or etcd cluster ID. */
export function findForeignDisks(membership: MembershipReport): Ghost[] {
  // If no node trusts this cluster's credentials, the credentials are the ones that belong to another cluster.
  const ours = membership.nodes.some(({ answer }) => answer === "trusted");
  return membership.nodes.flatMap((node): Ghost | [] => {
    const fact = ours ? findForeignEvidence(node, listEtcdMembers(membership)) : undefined;
    if (fact === undefined) return [];
    const expected = findExpectedByName(membership, node.name);
    // Its data was lost with its original disk, so its former member no longer votes.
    const members = listEtcdMembers(membership);
    const was =
      members.find(({ name }) => name === node.name) ??
      members.find(({ peers }) => expected !== undefined && peers.includes(expected.address));
    return {
      class: "G8",
      title: "A machine has a disk from another cluster",
      subject: node.name,
      state: { kind: "ghost" },
      evidence: [
        fact,
        {
          source: "spec",
          fact: `${node.name} is ${expected?.role ?? "unknown"} on ${expected?.address ?? "?"}`,
        },
        { source: "hypervisor", fact: `its machine is ${node.machine}` },
        ...(was === undefined
          ? []
          : [{ source: "etcd" as const, fact: `${formatMember(was)}, whose data is gone` }]),
      ],
      cures: [
        ...(was === undefined ? [] : [{ kind: "remove-member" as const, member: was.id }]),
        { kind: "reprovision", node: node.name },
      ],
    };
  });
}

function findForeignEvidence(
  { name, answer, kubelet, etcd }: NodeReport,
  members: readonly Member[],
): Evidence | undefined {
  if (answer === "foreign") {
    return { source: "machine", fact: `${name} presents a certificate from another CA` };
  }
  // A worker gets its machine API certificate from its own control planes, which are not reachable here.
  if (answer === "silent" && kubelet === "foreign") {
    return {
      source: "machine",
      fact: `${name}: its Talos API does not respond, and its kubelet does not trust this cluster's CA`,
    };
  }
  // Both sides log a cluster ID mismatch; the foreign node is the one that is not a member.
  if (members.some(({ id }) => id === etcd?.member)) return undefined;
  if (etcd?.logFindings.includes("other-cluster") === true) {
    return { source: "machine", fact: `${name}: ${formatEtcdService(etcd)}` };
  }
  return undefined;
}
