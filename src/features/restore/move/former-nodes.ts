import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { Pods } from "../../../clients/kubernetes/model/pod.ts";
import { list, remove } from "../../../clients/kubernetes/model/read.ts";
import { VolumeAttachments } from "../../../clients/kubernetes/model/storage.ts";
import { deleteNode } from "../../../clients/kubernetes/node-removal.ts";
import { queryOwnership } from "../../../clients/talos/node-ownership.ts";
import type { CastleRun } from "../../../cluster/infrastructure/castle-run.ts";
import { affectNodes, type Effect } from "../../../cluster/infrastructure/effects.ts";
import { type NodeClients, prepareOwnershipQuery } from "../../../cluster/infrastructure/node-clients.ts";
import type { Castle } from "../../../spec/castle.ts";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import { killPod } from "../../../clients/kubernetes/model/write.ts";

/** Kubernetes would count these Nodes as Ready for 50 seconds, and keep their pods for 40 more after their deletion. */
export async function removeNodes(
  api: KubernetesApi,
  names: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  for (const name of names) {
    await deleteNode(api, name, signal);
    for (const { metadata } of await list(api, Pods, { fieldSelector: `spec.nodeName=${name}`, signal }))
      await killPod(api, metadata, signal);
    for (const { metadata, spec } of await list(api, VolumeAttachments, { signal }))
      if (spec.nodeName === name) await remove(api, VolumeAttachments, { name: metadata.name, signal });
  }
}

export interface RunningFormerNodes {
  readonly effects: readonly Effect[];
  readonly notes: readonly string[];
}

/** Plans around the backup's nodes that still run at addresses outside castle.yaml. A lab shares its network with nothing. */
export async function findRunningNodes(
  { castle, signal }: CastleRun,
  clients: NodeClients,
  former: Castle | undefined,
): Promise<RunningFormerNodes> {
  const isApart = [castle, former].some((one) => one?.hypervisor.kind === "lab");
  const others = (isApart ? [] : (former?.nodes ?? [])).filter(({ address }) =>
    castle.nodes.every((node) => node.address !== address),
  );
  const answers = others.map(async (node) => {
    const query = await prepareOwnershipQuery(clients, node, signal);
    const found = await queryOwnership(query).catch(ignoreFailure);
    return found?.kind === "ours" ? [{ name: `${node.name} (${node.address})` }] : [];
  });
  const running = (await Promise.all(answers)).flat();
  const note =
    "The old cluster still responds. Both clusters would use the same GitOps repository and backups, and their nodes could find each other through Talos discovery and mix. Shut the old nodes down first. If they belong to the restored cluster, add them to castle.yaml.";
  return { effects: affectNodes("leave-running", running), notes: running.length === 0 ? [] : [note] };
}
