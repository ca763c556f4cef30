import type { MembershipReport } from "./membership-report.ts";
import { listEtcdMembers, formatEtcdService } from "./report-queries.ts";

/**
 * Which control planes answer and do not vote, in sentences; none: all that can vote do.
 * @param except names of those that wait for something else than time
 */
export function findNonVoters(membership: MembershipReport, except: ReadonlySet<string>): readonly string[] {
  const voters = new Set(
    listEtcdMembers(membership)
      .filter(({ learner }) => !learner)
      .map(({ id }) => id),
  );
  return membership.nodes.flatMap(({ name, answer, etcd }) => {
    if (answer !== "trusted" || etcd === undefined || except.has(name)) return [];
    if (etcd.healthy && etcd.member !== undefined && voters.has(etcd.member)) return [];
    return [`${name} is not a voter yet: ${formatEtcdService(etcd)}`];
  });
}

/**
 * Sentences about nodes that are on by their hypervisor and have not reported their state, or control planes that have
 * not reported their etcd's. On a busy machine a response may come too late for one look and in time for the next.
 */
export function findSilentNodes({ spec, nodes }: MembershipReport): readonly string[] {
  return nodes.flatMap(({ name, machine, answer, kubelet, etcd }) => {
    if (machine !== "running") return [];
    const isControlPlane = spec.some((node) => node.name === name && node.role === "controlplane");
    if (!isControlPlane) {
      const isSilent = answer === "silent" && kubelet === undefined;
      return isSilent ? [`${name} is powered on but did not respond in time`] : [];
    }
    const isSilent = answer === "silent" || (answer === "trusted" && etcd === undefined);
    return isSilent ? [`${name} is powered on but did not report its etcd status in time`] : [];
  });
}
