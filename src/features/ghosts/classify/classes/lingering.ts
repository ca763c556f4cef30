import type { Ghost } from "../ghost.ts";
import type { MembershipReport } from "../membership-report.ts";
import { findExpectedByName, listEtcdMembers } from "../report-queries.ts";

/** G7: known to discovery or Kubernetes only. Nothing breaks, but both list an extra node. */
export function findLingeringNodes(membership: MembershipReport): Ghost[] {
  const { discovery, kubernetes } = membership;
  const names = new Set([...(discovery ?? []), ...(kubernetes ?? [])].map(({ name }) => name));
  return [...names].sort().flatMap((name): Ghost | [] => {
    if (findExpectedByName(membership, name) !== undefined) return [];
    // The node is running under a different hostname.
    if (membership.nodes.some(({ hostname }) => hostname === name)) return [];
    // A stale etcd member with that name is more serious, and has its own class.
    if (listEtcdMembers(membership).some((member) => member.name === name)) return [];
    const registered = kubernetes?.find((node) => node.name === name);
    // Its kubelet is running, so it is an unlisted machine rather than a ghost.
    if (registered?.ready === true) return [];
    const affiliate = discovery?.find((node) => node.name === name);
    return {
      class: "G7",
      title: "Discovery or Kubernetes still lists a node that is gone",
      subject: name,
      state: { kind: "ghost" },
      evidence: [
        { source: "spec", fact: `no node is named ${name}` },
        ...(registered === undefined
          ? []
          : [
              {
                source: "kubernetes" as const,
                fact: `Node ${name}, NotReady, ${registered.address ?? "no address"}`,
              },
            ]),
        ...(affiliate === undefined
          ? []
          : [{ source: "discovery" as const, fact: `${name} on ${affiliate.addresses.join(", ")}` }]),
      ],
      cures: [
        ...(registered === undefined ? [] : [{ kind: "delete-node" as const, node: name }]),
        ...(affiliate === undefined ? [] : [{ kind: "expire" as const, node: name }]),
      ],
    };
  });
}
