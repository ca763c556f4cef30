import type { Fleet } from "./inventory/fleet.ts";
import type { Memberships } from "./inventory/memberships.ts";
import type { StateFile } from "./inventory/state-file.ts";
import type { Statistics } from "./inventory/statistics.ts";
import type { Power } from "./power.ts";
import type { Replication } from "./replication.ts";
import type { HypervisorSettings } from "./settings.ts";
import type { TaskList } from "./tasks/task-list.ts";
import type { HighAvailability } from "./high-availability.ts";

/** The state behind all routes. */
export interface Datacenter {
  readonly settings: HypervisorSettings;
  readonly file: StateFile;
  readonly tasks: TaskList;
  readonly fleet: Fleet;
  readonly power: Power;
  readonly highAvailability: HighAvailability;
  readonly memberships: Memberships;
  readonly replication: Replication;
  readonly statistics: Statistics;
  /** SHA-256 of the server's certificate. */
  readonly fingerprint: string;
  /** On the same file system as the machines' disks. */
  readonly stateFolder: string;
}
