import type { Castle } from "../../spec/castle.ts";
import type { Samples } from "./samples.ts";
import type {
  DashboardApp,
  DashboardBackups,
  DashboardClaims,
  DashboardNode,
  DashboardRun,
  SitePage,
} from "./documents.ts";
import type { CastleStatus } from "../../cluster/examination/status/documents.ts";
import type { CheckResult } from "../../cluster/examination/documents.ts";

/** A machine as the hypervisor sees it. */
export interface MachineReading {
  readonly power: DashboardNode["power"];
  readonly load?: DashboardNode["load"];
}

export interface HealthReading {
  readonly checks: readonly CheckResult[];
  readonly backups: DashboardBackups;
  readonly claims?: DashboardClaims | undefined;
  /** By the node's name. */
  readonly dataDisks?: ReadonlyMap<string, DashboardNode["dataDisk"]>;
  /** Days until each host's certificate expires. */
  readonly certificates: ReadonlyMap<string, number>;
  /** Each site's release, by the site's name. */
  readonly releases: ReadonlyMap<string, string>;
}

export interface PageReading {
  readonly page: SitePage;
  /** The page's picture, which the dashboard serves itself. */
  readonly picture?: Picture;
}

export interface Picture {
  /** The exact content type. */
  readonly type: string;
  readonly content: Uint8Array;
}

/** A source's last value, and its current error if it has one. */
export interface Reading<T> {
  readonly value?: T;
  /** When the query that returned the value started. */
  readonly begun?: Date;
  readonly failed?: Failure;
  /** Something has changed since, and it is being read again. */
  readonly isOutdated?: boolean;
}

export interface Failure {
  readonly reason: string;
  readonly since: Date;
  /** The next command, or the change to make. */
  readonly fix?: string | undefined;
  /** The cluster does not exist. */
  readonly isNotCreated?: boolean;
}

export interface Readings {
  readonly spec: Reading<Castle>;
  readonly machines: Reading<ReadonlyMap<string, MachineReading>>;
  readonly status: Reading<CastleStatus>;
  readonly health: Reading<HealthReading>;
  /** By the site's name. */
  readonly pages: Reading<ReadonlyMap<string, PageReading>>;
  readonly apps: Reading<readonly DashboardApp[]>;
  readonly runs: Reading<readonly DashboardRun[]>;
  /** The boot time of each reachable node, by name. */
  readonly boots: Reading<ReadonlyMap<string, Date>>;
  /** What Prometheus measured. */
  readonly metrics: Reading<Samples>;
  /** When each machine was last powered on or off. Omits machines that have not changed since the first reading. */
  readonly powerSince: ReadonlyMap<string, Date>;
}

export const NO_READINGS: Readings = {
  spec: {},
  machines: {},
  status: {},
  health: {},
  pages: {},
  apps: {},
  runs: {},
  boots: {},
  metrics: {},
  powerSince: new Map(),
};
