import { withKubernetesApi } from "../../cluster/secrets/access.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { checkSecrets } from "../../cluster/secrets/current-secrets.ts";
import { requireInfrastructure } from "../../cluster/hypervisor/infrastructure.ts";
import { closeManifests, openCastleManifests } from "../../cluster/context/manifests.ts";
import { openSecretStore } from "../../cluster/secrets/secret-store.ts";
import { reconcile, type Reconciled } from "../../cluster/platform/flux/reconcile.ts";
import { CastleError } from "../../support/errors/castle-error.ts";

/**
 * Makes Flux apply the newest commit of the GitOps repository, and waits for it.
 * @throws CastleError platform/not-installed, lifecycle/not-raised, kubernetes/…
 */
export async function reconcilePushed(context: CastleContext, timeout: number): Promise<Reconciled> {
  const { castle, report, signal } = context;
  const { name, gitops } = castle;
  if (gitops === undefined) {
    throw new CastleError("platform/not-installed", {
      message: `Cluster ${name} has no gitops section in castle.yaml, so nothing is applied from Git`,
      hint: "add gitops to castle.yaml, then: castle up",
    });
  }
  await checkSecrets(context, { needsNoNodes: true });
  const store = openSecretStore(context);
  const platform = (await requireInfrastructure(context)).platform();
  // Opened while the cluster is queried. `reconcile` works without the repository, so errors are ignored here.
  const manifests = openCastleManifests(context, { castle, gitops, store, platform });
  const repository = manifests.then((clone) => clone.repository);
  repository.catch(() => {});
  try {
    return await withKubernetesApi(context, store, (api) =>
      reconcile({ castle, report, timeout, signal }, api, repository),
    );
  } finally {
    await closeManifests(manifests);
  }
}
