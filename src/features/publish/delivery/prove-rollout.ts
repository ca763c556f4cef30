import { queryCluster } from "./cluster-poll.ts";
import type { Delivery, DeliveryCluster, ReleaseName } from "./delivery.ts";
import { findFluxSync, type FluxSync, readFluxObjects } from "./flux-sync.ts";
import type { ManifestCommit } from "./manifest-commit.ts";
import { provePods, provePublic } from "./proof.ts";
import { trackRelease, waitForKustomizations, waitForSource } from "./reconcile.ts";
import { readReleaseFacts, type ReleaseFacts } from "./release-facts.ts";
import { type RolledOutWorkload, waitForRollout } from "./rollout.ts";
import type { DeliveryRun } from "./run.ts";
import type { PodProof, PublicProof } from "../documents.ts";

export interface Proof {
  readonly pods: readonly PodProof[];
  readonly public: PublicProof | undefined;
}

/**
 * Proves a committed release: Flux, the rollout, every pod, the site's URL.
 * @throws CastleError with the exit code of rollout or proof
 */
export async function proveRollout(
  delivery: Delivery,
  cluster: DeliveryCluster,
  run: DeliveryRun,
  {
    facts,
    committed,
    sync,
  }: {
    readonly facts: () => Promise<ReleaseFacts>;
    readonly committed: ManifestCommit & {
      readonly release: Pick<ReleaseFacts, "commit" | "tag" | "digest">;
    };
    readonly sync: FluxSync | undefined;
  },
): Promise<Proof> {
  const { release, commit, file, place } = committed;
  // Loaded from the registry during the rollout.
  const pendingFacts = facts();
  pendingFacts.catch(() => {});
  let workloads: readonly RolledOutWorkload[] = [];
  await run.phase({ phase: "rollout", step: "rollout", title: "Rollout" }, async () => {
    const tracker = trackRelease(delivery, release, commit);
    const found =
      sync ??
      (await queryCluster(
        async () =>
          findFluxSync(
            await readFluxObjects(cluster, delivery.signal),
            delivery.manifests.repository.remote,
            file,
          ),
        delivery.signal,
      ));
    await waitForSource(delivery, cluster, found, tracker);
    await waitForKustomizations(delivery, cluster, found, tracker);
    workloads = await waitForRollout(delivery, cluster, { release, place, sync: found, tracker });
    const pods = workloads.reduce((sum, one) => sum + one.pods.length, 0);
    return { detail: `${pods} ${pods === 1 ? "pod" : "pods"}` };
  });
  return run.phase({ phase: "proof", step: "proof", title: "Verification" }, async () => {
    const found = await pendingFacts;
    const provingPublic = provePublic(delivery, found);
    provingPublic.catch(() => {});
    const pods = await provePods(delivery, cluster, workloads, found);
    run.progress.isServed = true;
    const publicProof = await provingPublic;
    const where = publicProof === undefined ? "" : `, ${publicProof.url}`;
    return {
      pods,
      public: publicProof,
      detail: `${pods.length} ${pods.length === 1 ? "pod" : "pods"}${where}`,
    };
  });
}

interface CommittedRelease {
  readonly release: ReleaseName;
  readonly committed: ManifestCommit;
  /** Undefined if it is not known yet. */
  readonly sync?: FluxSync | undefined;
}

/** Proves a release with its data from the registry; undefined without a cluster. */
export async function proveRelease(
  delivery: Delivery,
  run: DeliveryRun,
  { release, committed, sync }: CommittedRelease,
): Promise<Proof | undefined> {
  const { cluster } = delivery;
  if (cluster === undefined) return undefined;
  return proveRollout(delivery, cluster, run, {
    facts: () => readReleaseFacts(delivery, release),
    committed: { ...committed, release },
    sync,
  });
}
