import type { Check } from "../check.ts";
import { type Examination, reachableNodes } from "../examination.ts";
import { criticalFinding, type Finding, warningFinding } from "../../../manifests/read/finding.ts";
import { describeSkew } from "../clock-skew.ts";

/** Kubelets renew their leases every ten seconds, so a clock that is ahead shows up in the lease. */
const MAX_SKEW_MS = 5_000;
const FIX = "check the time servers in network.ntp in castle.yaml";

export const clock: Check = {
  id: "clock",
  title: "Node clocks are synchronized",
  requires: "nodes",
  judge: (examination) => [
    ...reachableNodes(examination).flatMap(({ node, clock: state }) =>
      state === "not synchronized" ? warningFinding(node.name, "its clock is not synchronized", FIX) : [],
    ),
    ...reachableNodes(examination).flatMap(({ node, skew }): Finding[] => {
      const message = describeSkew(skew);
      return message === undefined ? [] : [criticalFinding(node.name, message, FIX)];
    }),
    ...findClocksAhead(examination),
  ],
};

/** Uses leases to check the nodes that did not report their clock. */
function findClocksAhead(examination: Examination): Finding[] {
  const { cluster, at } = examination;
  if (cluster.unreachable !== undefined) return [];
  const reported = new Set(
    reachableNodes(examination).flatMap(({ node, skew }) => (skew === undefined ? [] : [node.name])),
  );
  return cluster.nodes.flatMap(({ name, renewed }): Finding | [] => {
    if (reported.has(name)) return [];
    const skew = (renewed?.getTime() ?? 0) - at.getTime();
    if (skew <= MAX_SKEW_MS) return [];
    return criticalFinding(name, `its clock is ${Math.round(skew / 1000)} s ahead of this machine's`, FIX);
  });
}
