import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { Nodes } from "../../clients/kubernetes/model/core.ts";
import { list } from "../../clients/kubernetes/model/read.ts";
import { parseJson } from "../../support/json.ts";
import { type Baseline, baselineShape } from "../../cluster/node/drain/baseline.ts";
import { patchNode } from "../../cluster/node/drain/cordon.ts";
import { READY_BEFORE_ANNOTATION } from "../../formats/kubernetes-keys.ts";

type Named = readonly { readonly name: string }[];

export async function storeBaseline(
  api: KubernetesApi,
  baseline: Baseline,
  signal: AbortSignal,
): Promise<void> {
  const node = (await list(api, Nodes, { signal })).find(({ metadata }) =>
    baseline.nodes.includes(metadata.name),
  );
  if (node !== undefined)
    await patchNode(
      api,
      node.metadata.name,
      { annotations: { [READY_BEFORE_ANNOTATION]: JSON.stringify(baseline) } },
      signal,
    );
}

export async function loadBaseline(
  api: KubernetesApi,
  nodes: Named,
  signal: AbortSignal,
): Promise<Baseline | undefined> {
  const [holder] = await listHolders(api, nodes, signal);
  return baselineShape.safeParse(parseJson(holder?.annotations[READY_BEFORE_ANNOTATION] ?? "")).data;
}

export async function forgetBaseline(api: KubernetesApi, nodes: Named, signal: AbortSignal): Promise<void> {
  for (const { name } of await listHolders(api, nodes, signal))
    await patchNode(api, name, { annotations: { [READY_BEFORE_ANNOTATION]: null } }, signal);
}

async function listHolders(api: KubernetesApi, nodes: Named, signal: AbortSignal) {
  return (await list(api, Nodes, { signal }))
    .map(({ metadata }) => metadata)
    .filter(
      ({ name, annotations }) =>
        READY_BEFORE_ANNOTATION in annotations && nodes.some((node) => node.name === name),
    );
}
