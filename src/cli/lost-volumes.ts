import type { CastleContext } from "../context/context.ts";
import { findInfrastructure } from "../context/infrastructure.ts";
import { openSecretStore } from "../context/secret-store.ts";
import { ignoreFailure } from "../errors/failure.ts";
import { queryRunningCluster } from "../lifecycle/infrastructure/cluster-access.ts";
import { listLostVolumes } from "../volumes/foreign.ts";

/**
 * The volumes of other storage classes that a wipe loses, as far as the cluster answers.
 * @param nodes undefined: all
 */
export function findLostVolumes(
  context: CastleContext,
  nodes?: readonly string[],
): Promise<readonly string[] | undefined> {
  const query = async () => {
    if (nodes?.length === 0) return [];
    const infrastructure = await findInfrastructure(context);
    const store = openSecretStore(context);
    if ((await store.get("kubeconfig")) === undefined) return [];
    if (infrastructure === undefined) return undefined;
    const run = { infrastructure, store, signal: context.signal };
    return queryRunningCluster(run, (api, signal) => listLostVolumes(api, signal, nodes));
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
    return `${what} (the cluster does not answer, so its persistent volumes are unknown)`;
  if (lost.length === 0) return what;
  const loss = `lose the persistent volumes ${lost.join(", ")}`;
  if (yes) report({ type: "warning", message: `This will ${loss}` });
  return `${loss}, ${what}`;
}
