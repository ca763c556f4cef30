import type { CastleRun } from "./castle-run.ts";

/** A run that may bring a cluster back from a backup. */
export interface RestoringRun extends CastleRun {
  /** An etcd snapshot to start from instead of an empty etcd. */
  readonly snapshot?: Uint8Array | undefined;
  /** Workloads that cannot start do not fail the run. The caller waits for the cluster's health and reports them. */
  readonly isRestore?: boolean;
}
