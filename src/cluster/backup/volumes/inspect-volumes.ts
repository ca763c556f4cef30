import { CastleError } from "../../../support/errors/castle-error.ts";
import type { Castle } from "../../../spec/castle.ts";
import { listStorageNodes } from "../../../spec/workload-nodes.ts";
import { type Overview, readOverview } from "./overview.ts";
import type { VolumeAccess } from "./stop-workloads.ts";
import { withKubernetesApi } from "../../secrets/access.ts";
import type { CastleContext } from "../../context/context.ts";
import { openSecretStore } from "../../secrets/secret-store.ts";

/** @throws CastleError volume/no-storage */
export function assertHasStorage(castle: Castle): void {
  if (listStorageNodes(castle).length > 0) return;
  throw new CastleError("volume/no-storage", {
    message: `Cluster ${castle.name} has no data disks`,
    hint: 'add "storage: { size: 100GiB }" to castle.yaml, then: castle up',
  });
}

/** Opens the cluster and measures its volumes. @throws CastleError lifecycle/not-raised, kubernetes/… */
export async function inspectVolumes<T>(
  context: CastleContext,
  work: (access: VolumeAccess, overview: Overview) => Promise<T>,
): Promise<T> {
  const { castle, report, signal } = context;
  const nodes = listStorageNodes(castle).map(({ name }) => name);
  return withKubernetesApi(context, openSecretStore(context), async (api) =>
    work({ api, report, signal }, await readOverview(api, { nodes, measure: true, signal })),
  );
}
