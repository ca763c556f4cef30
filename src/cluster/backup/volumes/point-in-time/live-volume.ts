import type { VolumeLocation } from "../../../../manifests/platform/storage/layout.ts";
import { createLimiter } from "../../../../support/limiter.ts";
import type { Bind } from "../../../volumes/mover.ts";
import type { HeldVolume } from "../../../../formats/backup/contents.ts";
import type { TemporaryPods } from "../claims/temporary-pods.ts";
import type { SnapshotRun } from "../take-snapshot.ts";
import { listLocationServers, type Server } from "./location-servers.ts";
import { TreeStore } from "./tree-store.ts";

/** A volume that its application may be writing to. */
export interface LiveVolume extends VolumeLocation {
  /** How a watcher reaches it. The first that can list it is used. */
  readonly binds: readonly Bind[];
  /** The entries of its top folder that `read` leaves out. */
  readonly excluded: readonly string[];
  /** The folders of other volumes in it. */
  readonly nested?: readonly string[] | undefined;
  readonly isShare: boolean;
  /** Takes a snapshot of its files, one after the other. */
  readonly read: () => Promise<HeldVolume>;
  /** Runs a script where the volume is at its usual path. */
  readonly run: (script: string, args: readonly string[]) => Promise<string>;
  /** Fails if its file system stops responding during the work. */
  readonly whileResponding: <T>(work: () => Promise<T>) => Promise<T>;
}

export interface MomentRun extends SnapshotRun {
  readonly pods: TemporaryPods;
  readonly openTrees: () => Promise<TreeStore>;
  readonly listServers: () => Promise<readonly Server[]>;
  /** Captures one group at a time, so that none lengthens the pause of another, or takes its room. */
  readonly inTurn: <T>(work: () => Promise<T>) => Promise<T>;
}

export function openMomentRun(run: SnapshotRun, pods: TemporaryPods): MomentRun {
  let trees: Promise<TreeStore> | undefined;
  let servers: readonly Server[] | undefined;
  return {
    ...run,
    pods,
    openTrees: () => (trees ??= TreeStore.open(run.repository)),
    listServers: async () => (servers ??= await listLocationServers(run.api, run.repository, run.signal)),
    inTurn: createLimiter(1),
  };
}
