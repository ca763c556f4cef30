import type { SavedVolume } from "../../infrastructure/effects.ts";
import type { RestoringRun } from "../../infrastructure/restoring-run.ts";
import type { SavedClaim } from "../../../formats/backup/contents.ts";
import type { CastleError } from "../../../support/errors/castle-error.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import type { OpenCopies } from "../volumes/claims/copies.ts";
import type { Copy } from "../volumes/claims/volume-content.ts";
import type { RecoveryHold } from "../volumes/holds.ts";
import type { VolumeRestore } from "./place-volumes.ts";

/** A run that gives claims their data. */
export interface RecoveryRun extends RestoringRun {
  /** Undefined: a temporary cluster, whose claims get no data. */
  readonly recovery?: ClaimRecovery | undefined;
  /** The claims that had no hold until this run stopped their pods to save them. */
  readonly stopped?: { readonly claims: readonly string[] };
  /** What the command, or an interrupted run of it, has saved so far. */
  readonly saved?: readonly SavedVolume[];
  /** For a plan with `savesLater`. It returns once the data is saved, and leaves the pods stopped. */
  readonly save?: () => Promise<void>;
}

/** How `up` finds the data of the claims that have a recovery hold, and where it reports. */
export interface ClaimRecovery {
  readonly openCopies: OpenCopies;
  /** The names of those claims of a new etcd that need a hold. */
  readonly selectWaiting: (claims: readonly SavedClaim[]) => Promise<readonly string[]>;
  /** Extends the plan with the restores that it lacks for these holds. @throws CastleError lifecycle/needs-yes */
  readonly planHolds: (api: KubernetesApi, holds: readonly RecoveryHold[]) => Promise<void>;
  /** The snapshot that the plan restores to this claim. @throws CastleError backup/… if the backups cannot be read */
  readonly findCopy: (claim: string) => Promise<Copy | undefined>;
  /** Places the holds that could not be placed before the API responded. */
  readonly hold?: (api: KubernetesApi) => Promise<unknown>;
  readonly results: VolumeRestore[];
  /** The claims that were restored, or did not need it. */
  readonly checked: Set<string>;
  /** These claims keep their holds. The command fails after its other work. */
  readonly failures: { readonly holds: readonly RecoveryHold[]; readonly error: CastleError }[];
}
