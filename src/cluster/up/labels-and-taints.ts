import { runStep } from "../../support/journal/step.ts";
import { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { type Node, Nodes } from "../../clients/kubernetes/model/core.ts";
import { mergePatch, objectPath } from "../../clients/kubernetes/model/kind.ts";
import { list } from "../../clients/kubernetes/model/read.ts";
import { unexpectedResponseError } from "../../clients/kubernetes/read-resource.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { canTalosSetLabel } from "../../spec/node-labels.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import { withApiRetry } from "../infrastructure/cluster-access.ts";
import { OWNED_LABELS_ANNOTATION, OWNED_TAINTS_ANNOTATION } from "../../formats/kubernetes-keys.ts";

type Taint = Pick<Node["spec"]["taints"][number], "key" | "value" | "effect">;

interface NodeUpdate {
  readonly name: string;
  /** Empty if only the annotations change. */
  readonly changes: readonly { readonly name: string; readonly from: string; readonly to: string }[];
  readonly patch: object;
}

/** Sets the labels and taints that a node may not set on itself: Kubernetes accepts them only from an administrator. */
export async function applyLabelsAndTaints(
  run: Pick<CastleRun, "castle" | "report" | "signal" | "timeout">,
  api: KubernetesApi,
): Promise<void> {
  const { castle, report, signal } = run;
  const plan = () => planLabelsAndTaints(api, castle.nodes, signal);
  // After a conflict with another writer, the Nodes are read again.
  const apply = async () => {
    for (const { name, patch: body } of await plan()) {
      const path = objectPath(Nodes, { name });
      const answer = await api.call(mergePatch(path, body, signal));
      if (answer.status !== 200) throw unexpectedResponseError(path, answer);
    }
  };
  const updates = await withApiRetry(run, plan);
  if (updates.length === 0) return;
  await runStep(report, { id: "labels", title: "Labels and taints" }, async () => {
    await withApiRetry(run, apply);
    return { detail: updates.map(({ name }) => name).join(", ") };
  });
}

/** The updates that the registered nodes need. */
export async function planLabelsAndTaints(
  api: Pick<KubernetesApi, "call">,
  nodes: readonly CastleNode[],
  signal: AbortSignal,
): Promise<readonly NodeUpdate[]> {
  return (await list(api, Nodes, { signal })).flatMap((found) => {
    const node = nodes.find(({ name }) => name === found.metadata.name);
    return node === undefined ? [] : (planUpdate(node, found) ?? []);
  });
}

function planUpdate(node: CastleNode, { metadata, spec }: Node): NodeUpdate | undefined {
  const labels = compareEntries(
    new Map(Object.entries(metadata.labels)),
    new Map(Object.entries(node.labels).filter(([key]) => !canTalosSetLabel(node, key))),
    metadata.annotations[OWNED_LABELS_ANNOTATION],
  );
  const taints = compareEntries(
    indexTaints(spec.taints),
    indexTaints(node.taints),
    metadata.annotations[OWNED_TAINTS_ANNOTATION],
  );
  if (labels.isCurrent && taints.isCurrent) return undefined;
  const isChanged = (taint: Taint) => taints.changes.some(({ key }) => key === identifyTaint(taint));
  return {
    name: node.name,
    changes: Object.entries({ label: labels, taint: taints }).flatMap(([kind, { changes }]) =>
      changes.map(({ key, from, to }) => ({
        name: `${kind} ${key}`,
        from: formatValue(from),
        to: formatValue(to),
      })),
    ),
    patch: {
      metadata: {
        // The patch replaces the whole list of taints, which controllers write too.
        resourceVersion: metadata.resourceVersion,
        annotations: {
          [OWNED_LABELS_ANNOTATION]: labels.owned ?? null,
          [OWNED_TAINTS_ANNOTATION]: taints.owned ?? null,
        },
        labels: Object.fromEntries(labels.changes.map(({ key, to }) => [key, to ?? null])),
      },
      spec: {
        taints: [...spec.taints.filter((taint) => !isChanged(taint)), ...node.taints.filter(isChanged)],
      },
    },
  };
}

function compareEntries(
  present: ReadonlyMap<string, string>,
  wanted: ReadonlyMap<string, string>,
  ownedBefore: string | undefined,
) {
  const changes = [...new Set([...(ownedBefore?.split(",") ?? []), ...wanted.keys()])]
    .map((key) => ({ key, from: present.get(key), to: wanted.get(key) }))
    .filter(({ from, to }) => from !== to);
  const owned = wanted.size === 0 ? undefined : [...wanted.keys()].sort().join(",");
  return { changes, owned, isCurrent: changes.length === 0 && owned === ownedBefore };
}

function indexTaints(taints: readonly Taint[]): ReadonlyMap<string, string> {
  return new Map(taints.map((taint) => [identifyTaint(taint), taint.value ?? ""]));
}

function identifyTaint({ key, effect }: Taint): string {
  return `${key}:${effect}`;
}

function formatValue(value: string | undefined): string {
  return value === undefined ? "(none)" : JSON.stringify(value);
}
