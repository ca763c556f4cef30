import { type Node, Nodes } from "../../kubernetes/model/core.ts";
import type { ObjectOf } from "../../kubernetes/model/kind.ts";
import { isReady, matchesSelector, selectorShape } from "../../kubernetes/model/meta.ts";
import { findOwner, listClaims, type Pod, Pods, UNFINISHED } from "../../kubernetes/model/pod.ts";
import { type Api, list } from "../../kubernetes/model/read.ts";
import { PersistentVolumes } from "../../kubernetes/model/storage.ts";
import { isMovable } from "../../kubernetes/node-removal.ts";
import { isStranded } from "../drain/disruption-budgets.ts";

/** A workload with pods that cannot run while a host is in maintenance. */
export interface Outage {
  /** For example StatefulSet db/postgres. */
  readonly workload: string;
  readonly reason: string;
}

interface Placement {
  readonly pods: readonly Pod[];
  readonly nodes: readonly Node[];
  readonly volumes: readonly ObjectOf<typeof PersistentVolumes>[];
}

export async function findOutages(
  api: Api,
  leaving: readonly string[],
  signal: AbortSignal,
): Promise<readonly Outage[]> {
  const [pods, nodes, volumes] = await Promise.all([
    list(api, Pods, { fieldSelector: UNFINISHED, signal }),
    list(api, Nodes, { signal }),
    list(api, PersistentVolumes, { signal }),
  ]);
  return listOutages({ pods, nodes, volumes }, leaving);
}

/** Considers volumes, taints and node selectors, but not the capacity of the remaining nodes. */
function listOutages({ pods, nodes, volumes }: Placement, leaving: readonly string[]): readonly Outage[] {
  const remaining = nodes.filter(
    (node) => !leaving.includes(node.metadata.name) && isReady(node) && !node.spec.unschedulable,
  );
  const explain = (pod: Pod) => {
    const { namespace } = pod.metadata;
    if (findOwner(pod) === undefined) return "it is deleted, and no controller recreates it";
    const pinned = listClaims(pod).filter(({ name, isEphemeral }) => {
      const volume = volumes.find(
        ({ spec: { claimRef }, status }) =>
          status.phase === "Bound" && claimRef?.namespace === namespace && claimRef.name === name,
      );
      return !isEphemeral && volume !== undefined && !isReachable(volume, remaining);
    });
    if (pinned.length > 0)
      return `its volume ${pinned.map(({ name }) => name).join(", ")} is on ${pod.spec.nodeName}`;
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

function isReachable({ spec }: Placement["volumes"][number], nodes: readonly Node[]): boolean {
  const terms = spec.nodeAffinity?.required.nodeSelectorTerms.map((term) => selectorShape.parse(term));
  return terms?.some((term) => nodes.some(({ metadata }) => matchesSelector(metadata.labels, term))) ?? true;
}
