import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import type { ChangeRun } from "../change/change.ts";
import type { BackedUpRun } from "../backup/loss/lost-disks.ts";
import type { PhysicalRun } from "../infrastructure/physical/physical-run.ts";

/** A run of `up`, or of a command that ends with it. */
export interface UpRun extends ChangeRun, BackedUpRun, PhysicalRun {
  /** Puts volumes on the data disks. `up` calls it once the movers run, and binds claims to their data afterward. */
  readonly restoreVolumes?: ((api: KubernetesApi) => Promise<void>) | undefined;
  /** The snapshot's class castle is removed if no node has a data disk. */
  readonly dropsStorage?: boolean;
}
