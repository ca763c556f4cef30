import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { type Api, find } from "../../clients/kubernetes/model/read.ts";
import { isRolledOut } from "../../clients/kubernetes/model/rollout.ts";
import { DaemonSets, Deployments, type Workload } from "../../clients/kubernetes/model/workload.ts";
import { type KubernetesObject, objectName } from "../../clients/kubernetes/object.ts";
import { poll } from "../../support/poll.ts";
import type { TalosObject } from "../../clients/talos/kubernetes-components.ts";
import { applyTalosManifests, readTalosManifests } from "../../cluster/infrastructure/talos-manifests.ts";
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
const NETWORK_AGENTS: ReadonlySet<string> = new Set(["kube-flannel", "kube-proxy"]);

/**
 * A DaemonSet stops a node's pod before the next one pulls its image, so a node would be without it for as long as the
 * pull takes or fails. The flannel version of a Talos release is known only once that release runs.
 */
async function pullNetworkImages(
  { run: { castle, signal }, clients }: UpgradeContext,
  manifests: readonly TalosObject[],
): Promise<void> {
  const containers = manifests
    .filter(({ kind, metadata }) => kind === "DaemonSet" && NETWORK_AGENTS.has(metadata.name))
    .flatMap((object) => DaemonSets.shape.parse(object).spec.template.spec.containers);
  await Promise.all(
    castle.nodes.map(async (node) => {
      const client = await clients.trusted(node);
      for (const { image } of containers) await pullAhead(client, image, { namespace: "CRI", signal });
    }),
  );
}

/** Waits until every pod is updated and available, and no old one is left. */
export async function waitForRollout(
  {
    run: { signal, timeout },
    api,
  }: { readonly run: Pick<UpgradeContext["run"], "signal" | "timeout">; readonly api: Api },
  object: KubernetesObject,
): Promise<void> {
  const kind = object.kind === "DaemonSet" ? DaemonSets : Deployments;
  const check = async () => {
    const found = await find<Workload>(api, kind, { ...object.metadata, signal }).catch(ignoreFailure);
    return found !== undefined && isRolledOut(found) ? true : undefined;
  };
  await poll(check, {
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
