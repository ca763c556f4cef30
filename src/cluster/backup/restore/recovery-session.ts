import type { Mounted } from "../volumes/claims/mounts.ts";
import type { NestedFolder } from "../volumes/claims/overlap.ts";
import type { TemporaryPods } from "../volumes/claims/temporary-pods.ts";
import type { Content } from "../volumes/claims/volume-content.ts";
import type { Recovery } from "../../../formats/cluster/hold.ts";
import type { RecoveryHold } from "../volumes/holds.ts";
import type { VolumeAccess } from "../volumes/stop-workloads.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import type { ClaimRecovery } from "./recovery-run.ts";
import type { VolumeRestore } from "./place-volumes.ts";

export interface RecoverySession extends VolumeAccess, Pick<CastleRun, "castle" | "effects" | "timeout"> {
  readonly pods: TemporaryPods;
  readonly findCopy: ClaimRecovery["findCopy"];
  /** The user wants its pods to start without the backup's data. */
  readonly isGivenUp: (recovery: Recovery) => boolean;
  /** The claims whose pods only stop, because their folders overlap with a restored one. They are not mounted. */
  readonly bystanders?: readonly string[];
  /** The timeout for a mount begins when this settles. */
  readonly startAfter?: Promise<unknown>;
  /** The storage classes in which a mount has timed out. Their other claims get a shorter timeout. */
  readonly stuckClasses: Set<string>;
  /** Called once the pods can no longer start with the data that they had.  */
  readonly onSwap?: () => void;
}

/** A held claim whose volume is mounted. */
export interface Member extends RecoveryHold, Content {
  readonly mounted: Mounted;
  readonly nested: readonly NestedFolder[];
}

export interface FillSession extends RecoverySession {
  /** Each is added as soon as it is known, so that a retry does not take restored data for data that has survived. */
  readonly results: VolumeRestore[];
  /** The claims that are recovered together. */
  readonly group: readonly string[];
  /** The node of one of them, for a folder whose own node is unknown. */
  readonly node: string | undefined;
}
