import type { CheckResult } from "../doctor/health.ts";
import type { CastleStatus } from "../lifecycle/nodes/status.ts";
import type { Castle } from "../spec/castle.ts";
import type { DashboardApp, DashboardBackups, DashboardNode, DashboardRun, SitePage } from "./document.ts";
import type { Samples } from "./samples.ts";

/** A machine as the hypervisor sees it. */
export interface MachineReading {
  readonly power: DashboardNode["power"];
  readonly load?: DashboardNode["load"];
}

export interface HealthReading {
  readonly checks: readonly CheckResult[];
  readonly backups: DashboardBackups;
  /** By the node's name. */
  readonly dataDisks?: ReadonlyMap<string, DashboardNode["dataDisk"]>;
  /** Whole days that each host's certificate is still good for. */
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

/** The last value that a source gave, and why it gives none any more. */
export interface Reading<T> {
  readonly value?: T;
  /** When the look began that gave the value. */
  readonly begun?: Date;
  readonly failed?: Failure;
  /** Something has changed since, and it is being read again. */
  readonly isOutdated?: boolean;
}

export interface Failure {
  readonly reason: string;
  readonly since: Date;
  /** The next command, or the change to make. */
  readonly fix?: string;
  /** There is nothing to read. */
  readonly isNotRaised?: boolean;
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
  /** When each node that answers was started, by its name. */
  readonly boots: Reading<ReadonlyMap<string, Date>>;
  /** What Prometheus measured. */
  readonly metrics: Reading<Samples>;
  /** When each machine was seen to go on or off; without those that have not since the first look. */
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
