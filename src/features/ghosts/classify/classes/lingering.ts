import type { Cure, Ghost } from "../ghost.ts";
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
    const evidence: Ghost["evidence"][number][] = [{ source: "spec", fact: `no node is named ${name}` }];
    const cures: Cure[] = [];
    if (registered !== undefined) {
      const fact = `Node ${name}, NotReady, ${registered.address ?? "no address"}`;
      evidence.push({ source: "kubernetes", fact });
      cures.push({ kind: "delete-node", node: name });
    }
    if (affiliate !== undefined) {
      evidence.push({ source: "discovery", fact: `${name} on ${affiliate.addresses.join(", ")}` });
      cures.push({ kind: "expire", node: name });
    }
    return {
      class: "G7",
      title: "Discovery or Kubernetes still lists a node that is gone",
      subject: name,
      state: { kind: "ghost" },
      evidence,
      cures,
    };
  });
}
