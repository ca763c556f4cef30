import { z } from "zod";
import { CastleError } from "../../errors/castle-error.ts";
import type { KubernetesApi } from "../../kubernetes/api.ts";
import { reportsReady } from "../../kubernetes/conditions.ts";
import { readIfExists, readResource } from "../../kubernetes/read-resource.ts";

/** Marks the nodes that castle has cordoned for any restart, so that it uncordons no others. */
const MARK = "castle.dev/upgrade";

const nodeShape = z.object({
  metadata: z.object({ name: z.string(), annotations: z.record(z.string(), z.string()).optional() }),
  spec: z.object({ unschedulable: z.boolean().optional() }),
  status: z
    .object({ conditions: z.array(z.object({ type: z.string(), status: z.string() })).default([]) })
    .prefault({}),
});

/** Marks a node unschedulable until `uncordonNode`. */
export async function cordonNode(
  api: KubernetesApi,
  name: string,
  signal: AbortSignal,
): Promise<{ readonly isReady: boolean }> {
  const node = await readIfExists(api, { path: `/api/v1/nodes/${name}`, shape: nodeShape, signal });
  if (node === undefined) return { isReady: false };
  if (node.spec.unschedulable !== true)
    await patchNode(api, name, { annotations: { [MARK]: "true" }, spec: { unschedulable: true } }, signal);
  return { isReady: reportsReady(node.status.conditions) };
}

/** Names of the nodes that castle has cordoned, also in an earlier run. */
export async function listCordoned(api: KubernetesApi, signal: AbortSignal): Promise<readonly string[]> {
  const shape = z.object({ items: z.array(nodeShape) });
  const { items } = await readResource(api, { path: "/api/v1/nodes", shape, signal });
  return items.flatMap(({ metadata: { name, annotations } }) =>
    annotations?.[MARK] === undefined ? [] : [name],
  );
}

/** Uncordons a node, but only if castle cordoned it. */
export async function uncordonNode(api: KubernetesApi, name: string, signal: AbortSignal): Promise<void> {
  if ((await listCordoned(api, signal)).includes(name))
    await patchNode(api, name, { annotations: { [MARK]: null }, spec: { unschedulable: null } }, signal);
}

interface NodePatch {
  /** Null removes an annotation. */
  readonly annotations: Readonly<Record<string, string | null>>;
  readonly spec?: { readonly unschedulable: true | null };
}

/** Changes these fields of a Node, and no others. @throws CastleError kubernetes/unreachable */
export async function patchNode(
  api: KubernetesApi,
  name: string,
  { annotations, spec }: NodePatch,
  signal: AbortSignal,
): Promise<void> {
  const { status } = await api.call({
    method: "PATCH",
    path: `/api/v1/nodes/${name}`,
    body: { metadata: { annotations }, spec },
    contentType: "application/merge-patch+json",
    signal,
  });
  if (status === 200) return;
  throw new CastleError("kubernetes/unreachable", {
    message: `Cannot update Node ${name}: the Kubernetes API returned ${status}`,
    hint: "castle status shows which machines are running",
  });
}
