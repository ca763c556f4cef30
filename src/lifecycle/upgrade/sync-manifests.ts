import { z } from "zod";
import { CastleError } from "../../errors/castle-error.ts";
import { isFailure } from "../../errors/failure.ts";
import type { KubernetesApi } from "../../kubernetes/api.ts";
import { type KubernetesObject, objectName } from "../../kubernetes/object.ts";
import { readIfExists } from "../../kubernetes/read-resource.ts";
import { poll } from "../../support/poll.ts";
import type { TalosObject } from "../../talos/kubernetes-components.ts";
import { applyTalosManifests, readTalosManifests } from "../infrastructure/talos-manifests.ts";
import { pullAhead } from "./pull-ahead.ts";
import { selectManifests } from "./select-manifests.ts";
import type { UpgradeContext } from "./upgrade-kubernetes.ts";

/**
 * Updates the objects that Talos installed (kube-proxy, CoreDNS, flannel) to its current manifests, because Talos
 * itself only creates missing ones. Fields that the manifests do not set are preserved.
 * @throws CastleError kubernetes/…, lifecycle/timed-out, lifecycle/upgrade-blocked
 */
export async function syncManifests(context: UpgradeContext): Promise<{ detail: string }> {
  const { run, clients, api } = context;
  const manifests = await selectManifests(run, api, await readTalosManifests(run, clients));
  await pullNetworkImages(context, manifests);
  await applyTalosManifests(api, manifests, run.signal);
  const workloads = manifests.filter(({ kind }) => kind === "DaemonSet" || kind === "Deployment");
  await Promise.all(workloads.map((workload) => waitForRollout(context, workload)));
  return { detail: workloads.map(({ metadata }) => metadata.name).join(", ") };
}

/** The Talos daemon sets. Those of a user's manifests may be for some nodes only, or need a secret to be pulled. */
const networkShape = z.object({
  kind: z.literal("DaemonSet"),
  metadata: z.object({ name: z.enum(["kube-flannel", "kube-proxy"]) }),
  spec: z.object({
    template: z.object({ spec: z.object({ containers: z.array(z.object({ image: z.string() })) }) }),
  }),
});

/**
 * A DaemonSet stops a node's pod before the next one pulls its image, so a node would be without it for as long as the
 * pull takes or fails. The flannel version of a Talos release is known only once that release runs.
 */
async function pullNetworkImages(
  { run: { castle, signal }, clients }: UpgradeContext,
  manifests: readonly TalosObject[],
): Promise<void> {
  const containers = manifests.flatMap(
    (object) => networkShape.safeParse(object).data?.spec.template.spec.containers ?? [],
  );
  await Promise.all(
    castle.nodes.map(async (node) => {
      const client = await clients.trusted(node);
      for (const { image } of containers) await pullAhead(client, image, { namespace: "CRI", signal });
    }),
  );
}

const workloadShape = z.object({
  metadata: z.object({ generation: z.number() }),
  spec: z.object({ replicas: z.number().optional() }),
  status: z.object({
    observedGeneration: z.number().optional(),
    desiredNumberScheduled: z.number().optional(),
    updatedNumberScheduled: z.number().optional(),
    numberAvailable: z.number().optional(),
    updatedReplicas: z.number().optional(),
    availableReplicas: z.number().optional(),
  }),
});

/** A rollout is complete when every pod is updated and available. */
export function isRolledOut({ metadata, spec, status }: z.infer<typeof workloadShape>): boolean {
  const wanted = status.desiredNumberScheduled ?? spec.replicas ?? 1;
  const updated = status.updatedNumberScheduled ?? status.updatedReplicas ?? 0;
  const available = status.numberAvailable ?? status.availableReplicas ?? 0;
  return (status.observedGeneration ?? 0) >= metadata.generation && updated >= wanted && available >= wanted;
}

async function waitForRollout({ run, api }: UpgradeContext, object: KubernetesObject): Promise<void> {
  const { signal, timeout } = run;
  await poll(async () => ((await checkRollout(api, object, signal)) ? true : undefined), {
    interval: 1_000,
    timeout,
    signal,
    onTimeout: () =>
      new CastleError("lifecycle/timed-out", {
        message: `${objectName(object)} was not rolled out within ${timeout / 1000} s`,
        hint: `castle kubectl -- -n ${object.metadata.namespace} describe ${object.kind.toLowerCase()} ${object.metadata.name}`,
      }),
  });
}

async function checkRollout(
  api: KubernetesApi,
  object: KubernetesObject,
  signal: AbortSignal,
): Promise<boolean> {
  const { kind, metadata } = object;
  const path = `/apis/apps/v1/namespaces/${metadata.namespace ?? "default"}/${kind.toLowerCase()}s/${metadata.name}`;
  try {
    const found = await readIfExists(api, { path, shape: workloadShape, signal });
    return found !== undefined && isRolledOut(found);
  } catch (error) {
    if (isFailure(error)) return false;
    throw error;
  }
}
