import { z } from "zod";
import type { KubernetesApi } from "../../kubernetes/api.ts";
import { readResource } from "../../kubernetes/read-resource.ts";
import { patchNode } from "../drain/cordon.ts";

/** On each node that the last step of Talos has changed: its Talos before and after. A replaced node has neither. */
const BEFORE = "castle.dev/talos-before";
const AFTER = "castle.dev/talos-after";

/** The Talos that a node keeps in its other slot. */
export interface PreviousSystem {
  readonly node: string;
  readonly before: string;
  readonly after: string;
}

const nodesShape = z.object({
  items: z.array(
    z.object({
      metadata: z.object({ name: z.string(), annotations: z.record(z.string(), z.string()).optional() }),
    }),
  ),
});

export async function listPreviousSystems(
  api: KubernetesApi,
  signal: AbortSignal,
): Promise<readonly PreviousSystem[]> {
  const { items } = await readResource(api, { path: "/api/v1/nodes", shape: nodesShape, signal });
  return items.flatMap(({ metadata: { name, annotations = {} } }) => {
    const { [BEFORE]: before, [AFTER]: after } = annotations;
    return before === undefined || after === undefined ? [] : [{ node: name, before, after }];
  });
}

/**
 * Called before a node restarts with another system. Only the last step can be undone: with its first node, those of the
 * step before are forgotten. The same version with other extensions is nothing to go back to.
 */
export async function recordPreviousSystem(
  api: KubernetesApi,
  { node, before, after }: PreviousSystem,
  signal: AbortSignal,
): Promise<void> {
  for (const other of await listPreviousSystems(api, signal))
    if (other.after !== after || before === after) await forgetPreviousSystem(api, other.node, signal);
  if (before === after) return;
  await patchNode(api, node, { annotations: { [BEFORE]: before, [AFTER]: after } }, signal);
}

export async function forgetPreviousSystem(
  api: KubernetesApi,
  node: string,
  signal: AbortSignal,
): Promise<void> {
  await patchNode(api, node, { annotations: { [BEFORE]: null, [AFTER]: null } }, signal);
}
