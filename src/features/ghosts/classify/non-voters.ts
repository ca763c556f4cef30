import type { MembershipReport } from "./membership-report.ts";
import { listEtcdMembers, formatEtcdService } from "./report-queries.ts";

/**
 * Describes the control planes that respond but are not voters.
 * @param except names of the nodes for which waiting does not help
 */
export function findNonVoters(membership: MembershipReport, except: ReadonlySet<string>): readonly string[] {
  const voters = listEtcdMembers(membership).filter(({ learner }) => !learner);
  return membership.nodes.flatMap(({ name, answer, etcd }) => {
    if (answer !== "trusted" || etcd === undefined || except.has(name)) return [];
    if (etcd.healthy && voters.some(({ id }) => id === etcd.member)) return [];
    return [`${name} is not a voter yet: ${formatEtcdService(etcd)}`];
  });
}

/**
 * Describes the nodes that are powered on but did not report their state, and the control planes that did not report
 * their etcd status. On a busy machine, a response may miss one scan and arrive in time for the next.
 */
export function findUnreachableNodes({ spec, nodes }: MembershipReport): readonly string[] {
  return nodes.flatMap(({ name, machine, answer, kubelet, etcd }) => {
    if (machine !== "running") return [];
    const isControlPlane = spec.some((node) => node.name === name && node.role === "controlplane");
    if (!isControlPlane) {
      const isUnreachable = answer === "silent" && kubelet === undefined;
      return isUnreachable ? [`${name} is powered on but did not respond in time`] : [];
    }
    const isUnreachable = answer === "silent" || (answer === "trusted" && etcd === undefined);
    return isUnreachable ? [`${name} is powered on but did not report its etcd status in time`] : [];
  });
}
