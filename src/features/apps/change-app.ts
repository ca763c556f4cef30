import type { ChangeFlags } from "../../cluster/change/change.ts";
import { withKubernetesApi } from "../../cluster/secrets/access.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { requireInfrastructure } from "../../cluster/hypervisor/infrastructure.ts";
import { openCastleManifests } from "../../cluster/context/manifests.ts";
import { nodeArchitecture } from "../../cluster/context/node-architecture.ts";
import { openSecretStore } from "../../cluster/secrets/secret-store.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { openRegistry } from "../../clients/registry/open-registry.ts";
import { RegistryClient } from "../../clients/registry/registry-client.ts";
import type { AppRun } from "./app-run.ts";
import { findImagePort, type Image } from "./image.ts";
import { appsFolder, appsFolderEntry, hasAppsFolder } from "../../manifests/platform/app-names.ts";
import { createAgreement } from "../../cluster/change/agreement.ts";
import { recordRun } from "../../cluster/change/record-run.ts";
import { checkSecrets } from "../../cluster/secrets/current-secrets.ts";

/**
 * Opens the cluster and the repository for a change to one application. It changes no node, and Git orders concurrent
 * commits, so it needs neither the lock nor the hypervisor.
 * @throws CastleError app/not-enabled, …
 */
export async function changeApp<T>(
  context: CastleContext,
  {
    verb,
    yes,
    name,
    timeout,
    dryRun,
  }: Pick<AppRun, "name" | "timeout"> & ChangeFlags & { readonly verb: string },
  work: (run: AppRun) => Promise<T>,
): Promise<T> {
  const { castle, now, signal } = context;
  const { gitops } = castle;
  if (gitops === undefined) {
    throw new CastleError("platform/not-installed", {
      message: `Cluster ${castle.name} has no gitops section in castle.yaml, so it cannot run applications from Git`,
      hint: "add gitops to castle.yaml, then: castle up",
    });
  }
  if (!hasAppsFolder(gitops)) {
    throw new CastleError("app/not-enabled", {
      message: `gitops.apps excludes the folders in ${appsFolder(gitops)}, so Flux does not deploy them`,
      hint: `add "${appsFolderEntry(gitops)}" to gitops.apps in castle.yaml, then: castle up`,
    });
  }
  const folder = `${appsFolder(gitops)}/${name}`;
  const approve: AppRun["approve"] = async (effects, question) => {
    const review = { effects, refusals: [], notes: [] };
    context.showPlan?.(review);
    if (!dryRun) await createAgreement(context, yes)(review, question);
  };
  const options = { name, timeout, dryRun, approve };
  await checkSecrets(context);
  const store = openSecretStore(context);
  return withKubernetesApi(context, store, async (api) => {
    const infrastructure = await requireInfrastructure(context);
    const clone = await openCastleManifests(context, {
      castle,
      gitops,
      store,
      platform: infrastructure.platform(),
    });
    const { repository } = clone;
    const start = ({ report }: CastleContext) =>
      work({ ...options, castle, folder, infrastructure, store, api, repository, report, now, signal });
    try {
      return await (dryRun ? start(context) : recordRun(context, context, verb, start));
    } finally {
      await clone.close();
    }
  });
}

/** In a lab, reads the image where the nodes pull it: at the lab's registry. */
export async function readImagePort(context: CastleContext, run: AppRun, image: Image): Promise<number> {
  const { env: environment, insecureRegistries: insecure = [], signal } = context;
  const { registry: lab } = await run.infrastructure.platform();
  const options = { signal, attempts: 1 };
  const registry =
    lab === undefined
      ? openRegistry(image, { ...options, environment, insecure })
      : new RegistryClient({
          ...options,
          endpoint: `http://${lab.host}:${lab.port}`,
          upstream: image.registry,
        });
  return findImagePort(image, { registry, architecture: nodeArchitecture(run.castle) }, run.report);
}
