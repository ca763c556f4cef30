import { listReadyNodes } from "../../../clients/kubernetes/pod-network.ts";
import { awaitFields } from "../../../support/await-fields.ts";
import { ignoreFailure, isFailure } from "../../../support/errors/failure.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { queryRunningCluster } from "../../infrastructure/cluster-access.ts";
import {
  type HostFolder,
  listHostFolders,
  listSystemMounts,
  type NodeFolder,
} from "../../volumes/host-folders.ts";
import type { LocatedVolume } from "../../../formats/home/volume-record.ts";
import { locateVolumes } from "../../volumes/locations.ts";

/** The data that Kubernetes knows of. */
export interface Inventory {
  readonly volumes: readonly LocatedVolume[];
  readonly folders: readonly HostFolder[];
  readonly systemMounts: readonly NodeFolder[];
  /** The nodes that are Ready. */
  readonly ready: readonly string[];
}

export interface InventoryResult {
  readonly inventory?: Inventory | undefined;
  /** Why the Kubernetes API has not listed it. */
  readonly problem?: string | undefined;
}

/**
 * A missing or wrong kubeconfig is reported as such, so that nobody deletes a running cluster in the belief that it is down.
 * @param run undefined: there is no API to ask
 */
export async function queryInventory(run: CastleRun | undefined): Promise<InventoryResult> {
  let problem = "The Kubernetes API does not respond";
  if (run === undefined) return { problem };
  const advice = "(castle secrets recover may fix that)";
  if ((await run.store.get("kubeconfig").catch(ignoreFailure)) === undefined)
    return { problem: `The cluster may be running, but the secret store has no kubeconfig ${advice}` };
  const inventory = await queryRunningCluster(run, (api, signal) =>
    awaitFields({
      volumes: locateVolumes(api, signal),
      folders: listHostFolders(api, run.castle.backup.volumes, signal),
      systemMounts: listSystemMounts(api, signal),
      ready: listReadyNodes(api, signal).then((nodes) => nodes.map(({ metadata }) => metadata.name)),
    }).catch((error: unknown) => {
      if (
        isFailure(error) &&
        (error.code === "kubernetes/refused" || error.details["hasOtherAuthority"] === true)
      )
        problem = `The Kubernetes API is running, but does not match the kubeconfig ${advice}`;
      throw error;
    }),
  ).catch(ignoreFailure);
  return inventory === undefined ? { problem } : { inventory };
}
