import { type Examination, reachableNodes } from "../examination.ts";
import { describeSkew } from "../clock-skew.ts";
import { critical, warning } from "../advice.ts";
import { type FindingBody, needsNodes, onCluster, type Rule } from "../rule.ts";

/** Kubelets renew their leases every ten seconds, so a clock that is ahead shows up in the lease. */
const MAX_SKEW_MS = 5_000;
const FIX = "check the time servers in network.ntp in castle.yaml";

export const clock: Rule = {
  id: "clock",
  title: "Node clocks are synchronized",
  unknown: needsNodes,
  diagnose: onCluster((examination) => [
    ...reachableNodes(examination).flatMap(({ node, clock: state }) =>
      state === "not synchronized" ? warning(node.name, "its clock is not synchronized", FIX) : [],
    ),
    ...reachableNodes(examination).flatMap(({ node, skew }): FindingBody[] => {
      const message = describeSkew(skew);
      return message === undefined ? [] : [critical(node.name, message, FIX)];
    }),
    ...findClocksAhead(examination),
  ]),
};

/** Uses leases to check the nodes that did not report their clock. */
function findClocksAhead(examination: Examination): FindingBody[] {
  const { cluster, at } = examination;
  if (cluster.unreachable !== undefined) return [];
  const reported = new Set(
    reachableNodes(examination).flatMap(({ node, skew }) => (skew === undefined ? [] : [node.name])),
  );
  return cluster.nodes.flatMap(({ name, renewed }): FindingBody | [] => {
    if (reported.has(name)) return [];
    const skew = (renewed?.getTime() ?? 0) - at.getTime();
    if (skew <= MAX_SKEW_MS) return [];
    return critical(name, `its clock is ${Math.round(skew / 1000)} s ahead of this machine's`, FIX);
  });
}
