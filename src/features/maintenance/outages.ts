import { isReady } from "../../clients/kubernetes/model/meta.ts";
import { findOwner, type Pod } from "../../clients/kubernetes/model/pod.ts";
import type { Api } from "../../clients/kubernetes/model/read.ts";
import { isMovable } from "../../clients/kubernetes/node-removal.ts";
import {
  isStranded,
  listPinnedVolumes,
  type Placement,
  readPlacement,
} from "../../cluster/node/drain/placement.ts";

/** A workload with pods that cannot run while a host is in maintenance. */
export interface Outage {
  /** For example StatefulSet db/postgres. */
  readonly workload: string;
  readonly reason: string;
}

export async function findOutages(
  api: Api,
  leaving: readonly string[],
  signal: AbortSignal,
): Promise<readonly Outage[]> {
  return listOutages(await readPlacement(api, signal), leaving);
}

/** Considers volumes, taints and node selectors, but not the capacity of the remaining nodes. */
function listOutages({ pods, nodes, volumes }: Placement, leaving: readonly string[]): readonly Outage[] {
  const remaining = nodes.filter(
    (node) => !leaving.includes(node.metadata.name) && isReady(node) && !node.spec.unschedulable,
  );
  const explain = (pod: Pod) => {
    if (findOwner(pod) === undefined) return "it is deleted, and no controller recreates it";
    const pinned = listPinnedVolumes(pod, volumes, remaining);
    if (pinned.length > 0)
      return `its volume ${pinned.map(({ spec }) => spec.claimRef?.name).join(", ")} is on ${pod.spec.nodeName}`;
    return isStranded(pod, remaining) ? "no other node can run it" : undefined;
  };
  const outages = pods
    .filter((pod) => leaving.includes(pod.spec.nodeName ?? "") && isMovable(pod))
    .flatMap((pod) => {
      const { kind, name } = findOwner(pod) ?? { kind: "Pod", name: pod.metadata.name };
      const reason = explain(pod);
      return reason === undefined ? [] : { workload: `${kind} ${pod.metadata.namespace}/${name}`, reason };
    });
  return [...new Map(outages.map((outage) => [JSON.stringify(outage), outage])).values()];
}
