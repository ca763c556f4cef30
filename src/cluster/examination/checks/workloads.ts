import { markApplication } from "./application-name.ts";
import { listSystemWorkloads } from "./system-workloads.ts";
import { suggest } from "../advice.ts";
import { onCluster, type Rule } from "../rule.ts";

export const workloads: Rule = {
  id: "workloads",
  title: "All workloads are ready",
  diagnose: onCluster(({ castle, cluster, objects }) => {
    if (cluster.unreachable !== undefined) return { unknown: cluster.unreachable };
    const system = listSystemWorkloads(castle.network, cluster);
    // Operations wait for `system-workloads`, so it only counts ready pods, and their rollouts are judged here.
    return cluster.workloads
      .filter(
        (one) => one.unfinishedRollout !== undefined || (one.ready < one.wanted && !system.includes(one)),
      )
      .map(({ kind, namespace, name, wanted, ready, unfinishedRollout }) => ({
        severity: ready === 0 ? ("critical" as const) : ("warning" as const),
        object: `${kind} ${namespace}/${name}`,
        message: unfinishedRollout ?? `${ready} of ${wanted} are ready`,
        ...suggest(`castle kubectl -- -n ${namespace} describe ${kind.toLowerCase()} ${name}`),
      }))
      .map((finding) => markApplication(finding, objects));
  }),
};
