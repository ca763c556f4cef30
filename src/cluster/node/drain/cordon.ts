import { CastleError } from "../../../support/errors/castle-error.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { Nodes } from "../../../clients/kubernetes/model/core.ts";
import { mergePatch, objectPath } from "../../../clients/kubernetes/model/kind.ts";
import { isReady } from "../../../clients/kubernetes/model/meta.ts";
import { find, list } from "../../../clients/kubernetes/model/read.ts";
import { deadWebhookError } from "../../../clients/kubernetes/webhook-error.ts";
import { getAt } from "../../../spec/config-tree.ts";
import { MAINTENANCE_ANNOTATION, CORDON_ANNOTATION } from "../../../formats/kubernetes-keys.ts";

/** Marks a node unschedulable until `uncordonNode`. */
export async function cordonNode(
  api: KubernetesApi,
  name: string,
  signal: AbortSignal,
): Promise<{ readonly isReady: boolean }> {
  const node = await find(api, Nodes, { name, signal });
  if (node === undefined) return { isReady: false };
  if (!node.spec.unschedulable)
    await patchNode(
      api,
      name,
      { annotations: { [CORDON_ANNOTATION]: "true" }, spec: { unschedulable: true } },
      signal,
    );
  return { isReady: isReady(node) };
}

/** Names of the nodes that castle has cordoned, also in an earlier run, without those in maintenance. */
export async function listCordoned(api: KubernetesApi, signal: AbortSignal): Promise<readonly string[]> {
  const nodes = await list(api, Nodes, { signal });
  return nodes.flatMap(({ metadata: { name, annotations } }) =>
    CORDON_ANNOTATION in annotations && !(MAINTENANCE_ANNOTATION in annotations) ? name : [],
  );
}

/** Removes the record of a maintenance from the Nodes, which stay cordoned. @param names by default all */
export async function unmarkMaintenance(
  api: KubernetesApi,
  signal: AbortSignal,
  names?: readonly string[],
): Promise<void> {
  for (const { metadata } of await list(api, Nodes, { signal })) {
    if (MAINTENANCE_ANNOTATION in metadata.annotations && (names?.includes(metadata.name) ?? true))
      await patchNode(api, metadata.name, { annotations: { [MAINTENANCE_ANNOTATION]: null } }, signal);
  }
}

/** Uncordons a node, but only if castle cordoned it. */
export async function uncordonNode(api: KubernetesApi, name: string, signal: AbortSignal): Promise<void> {
  if ((await listCordoned(api, signal)).includes(name))
    await patchNode(
      api,
      name,
      { annotations: { [CORDON_ANNOTATION]: null }, spec: { unschedulable: null } },
      signal,
    );
}

/** Ends the maintenance of these Nodes, and uncordons those that castle cordoned. */
export async function returnToService(
  api: KubernetesApi,
  nodes: readonly { readonly name: string }[],
  signal: AbortSignal,
): Promise<void> {
  const names = nodes.map(({ name }) => name);
  await unmarkMaintenance(api, signal, names);
  for (const name of names) await uncordonNode(api, name, signal);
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
  const path = objectPath(Nodes, { name });
  const { status, body } = await api.call(mergePatch(path, { metadata: { annotations }, spec }, signal));
  if (status === 200) return;
  const blocked = deadWebhookError(`Node ${name}`, String(getAt(body, "message")));
  if (blocked !== undefined) throw blocked;
  throw new CastleError("kubernetes/unreachable", {
    message: `Cannot update Node ${name}: the Kubernetes API returned ${status}`,
    hint: "castle status shows which machines are running",
  });
}
