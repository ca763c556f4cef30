import type { CastleContext } from "../context/context.ts";
import { findInfrastructure } from "../context/infrastructure.ts";
import { openSecretStore } from "../context/secret-store.ts";
import { ignoreFailure } from "../errors/failure.ts";
import type { KubernetesApi } from "../kubernetes/api.ts";
import { queryRunningCluster } from "../lifecycle/infrastructure/cluster-access.ts";
import { listLostVolumes } from "../volumes/foreign.ts";
import { formatClaim } from "../volumes/layout.ts";
import { listPersistentVolumes } from "../volumes/persistent-volumes.ts";

/**
 * The volumes of other storage classes that a wipe loses, if the cluster responds.
 * @param nodes undefined: all
 */
export async function findLostVolumes(
  context: CastleContext,
  nodes?: readonly string[],
): Promise<readonly string[] | undefined> {
  return nodes?.length === 0 ? [] : queryNames(context, (api, signal) => listLostVolumes(api, signal, nodes));
}

/** The volumes on the data disks, if the cluster responds. Data without a claim has a PersistentVolume too. */
export function findOwnVolumes(context: CastleContext): Promise<readonly string[] | undefined> {
  return queryNames(context, async (api, signal) =>
    (await listPersistentVolumes(api, signal)).map(({ claim }) => formatClaim(claim)).toSorted(),
  );
}

function queryNames(
  context: CastleContext,
  list: (api: KubernetesApi, signal: AbortSignal) => Promise<readonly string[]>,
): Promise<readonly string[] | undefined> {
  const query = async () => {
    const infrastructure = await findInfrastructure(context);
    const store = openSecretStore(context);
    if ((await store.get("kubeconfig")) === undefined) return [];
    if (infrastructure === undefined) return undefined;
    const run = { infrastructure, store, signal: context.signal };
    return queryRunningCluster(run, list);
  };
  return query().catch(ignoreFailure);
}

/** Adds lost volumes to what the user has to confirm. With --yes there is no question, so a warning names them. */
export function addLostVolumes(
  { report }: Pick<CastleContext, "report">,
  yes: boolean,
  what: string,
  lost: readonly string[] | undefined,
): string {
  if (lost === undefined)
    return `${what} (the cluster does not respond, so its persistent volumes are unknown)`;
  if (lost.length === 0) return what;
  const loss = `lose the persistent volumes ${lost.join(", ")}`;
  if (yes) report({ type: "warning", message: `This will ${loss}` });
  return `${loss}, ${what}`;
}
