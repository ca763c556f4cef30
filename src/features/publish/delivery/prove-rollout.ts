import { formatCount } from "../../../support/format.ts";
import { queryCluster } from "./cluster-poll.ts";
import type { Delivery, ReleaseName } from "./delivery.ts";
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
  readonly detail: string;
}

interface CommittedRelease {
  readonly release: ReleaseName;
  readonly committed: ManifestCommit;
  /** Undefined if it is not known yet. */
  readonly sync?: FluxSync | undefined;
  /** By default they are read from the registry. */
  readonly facts?: Promise<ReleaseFacts>;
}

/**
 * Proves a committed release: Flux, the rollout, every pod, the site's URL.
 * @returns undefined without a cluster
 * @throws CastleError with the exit code of rollout or proof
 */
export async function proveRelease(
  delivery: Delivery,
  run: DeliveryRun,
  { release, committed: { commit, file, place }, sync, facts }: CommittedRelease,
): Promise<Proof | undefined> {
  const { cluster, manifests, signal } = delivery;
  const step = { phase: "rollout", step: "rollout", title: "Rollout" } as const;
  if (cluster === undefined) {
    run.skip(step, "there is no kubeconfig: the release is committed, not verified");
    return undefined;
  }
  // Loaded from the registry during the rollout.
  const pendingFacts = facts ?? readReleaseFacts(delivery, release);
  pendingFacts.catch(() => {});
  let workloads: readonly RolledOutWorkload[] = [];
  await run.phase(step, async () => {
    const tracker = trackRelease(delivery, release, commit);
    const readSync = async () =>
      findFluxSync(await readFluxObjects(cluster, signal), manifests.repository.remote, file);
    const found = sync ?? (await queryCluster(readSync, signal));
    await waitForSource(delivery, cluster, found, tracker);
    await waitForKustomizations(delivery, cluster, found, tracker);
    workloads = await waitForRollout(delivery, cluster, { release, place, sync: found, tracker });
    const pods = workloads.reduce((sum, one) => sum + one.pods.length, 0);
    return { detail: formatCount(pods, "pod") };
  });
  return run.phase({ phase: "proof", step: "proof", title: "Verification" }, async () => {
    const found = await pendingFacts;
    const provingPublic = provePublic(delivery, found);
    provingPublic.catch(() => {});
    const pods = await provePods(delivery, cluster, workloads, found);
    run.progress.isServed = true;
    const publicProof = await provingPublic;
    const where = publicProof === undefined ? "" : `, ${publicProof.url}`;
    return { pods, public: publicProof, detail: `${formatCount(pods.length, "pod")}${where}` };
  });
}
