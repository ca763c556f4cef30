import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { CastleError } from "../../support/errors/castle-error.ts";
import { listenOnLoopback } from "../lan/loopback.ts";
import type { MachineDriver } from "../machine/machine.ts";
import { createApiServer } from "./api/server.ts";
import { serverCertificate } from "./certificate.ts";
import type { Datacenter } from "./datacenter.ts";
import { Fleet } from "./inventory/fleet.ts";
import { Memberships } from "./inventory/memberships.ts";
import { StateFile } from "./inventory/state-file.ts";
import { Statistics } from "./inventory/statistics.ts";
import { Power } from "./power.ts";
import { Replication } from "./replication.ts";
import { allRoutes } from "./routes/all-routes.ts";
import type { HypervisorSettings } from "./settings.ts";
import { TaskList } from "./tasks/task-list.ts";
import { HighAvailability } from "./high-availability.ts";

/** The API never listens on the network: its clients can start privileged containers. */
const LOOPBACK = "127.0.0.1";

/** How long `close` waits for running tasks. The next start repairs unfinished work, as after a kill. */
const CLOSE_TIMEOUT_MS = 10_000;

export interface HypervisorOptions {
  readonly settings: HypervisorSettings;
  /** Stores machines, volumes, tasks and the certificate. Created with mode 0700 if missing. */
  readonly stateFolder: string;
  readonly driver: MachineDriver;
  /** 0 picks a free port. */
  readonly port: number;
  /** Logs one line for each mutating call, failed task and machine that stops on its own. Never logs secrets. */
  readonly log?: (line: string) => void;
}

export interface Hypervisor {
  /** https://127.0.0.1:PORT */
  readonly endpoint: string;
  /** PEM of the self-signed certificate. */
  readonly certificate: string;
  /** The API's own data, for callers in the same process that need more than the API offers. */
  readonly datacenter: Datacenter;
  /**
   * Starts the machines that were on when the last daemon ended and are off now.
   * @returns those that could not be started: VM ID and reason.
   */
  readonly resume: () => Promise<ReadonlyMap<number, string>>;
  /** Stops the server once running tasks finish. Machines keep running. */
  readonly close: () => Promise<void>;
}

/**
 * Starts a server that implements the Proxmox VE API. Incomplete work of a killed predecessor is cleaned up before the
 * first request is served.
 * @throws CastleError hypervisor/port-taken, hypervisor/state-damaged
 */
export async function startHypervisor(options: HypervisorOptions): Promise<Hypervisor> {
  const { settings, stateFolder, driver, log = () => undefined } = options;
  const { key, certificate, fingerprint } = await serverCertificate(stateFolder);
  const file = await StateFile.open(join(stateFolder, "hypervisor.json"));
  const tasks = new TaskList(file, log);
  const fleet = new Fleet(file, driver, settings.containers);
  const power = new Power({ driver, file, settings, log });
  tasks.closeInterrupted();
  await fleet.repair(log);
  await file.save();

  const statistics = new Statistics({
    file,
    power,
    isOff: (host) => settings.outages?.hosts?.has(host) === true,
    interval: settings.timing?.statisticsInterval,
  });
  await statistics.measure();
  const memberships = new Memberships(settings);
  const replication = new Replication({ settings, file, memberships });
  const highAvailability = new HighAvailability(settings);
  const datacenter: Datacenter = {
    memberships,
    replication,
    highAvailability,
    settings,
    file,
    tasks,
    fleet,
    power,
    statistics,
    fingerprint,
    stateFolder,
  };
  const listPoolMembers = () =>
    new Map(fleet.all().flatMap(({ vmid, pool }) => (pool === undefined ? [] : [[`/vms/${vmid}`, pool]])));
  const server = createApiServer({
    settings,
    routes: allRoutes(datacenter),
    listPoolMembers,
    key,
    certificate,
    log,
  });
  const port = await listenOnLoopback(server, options.port).catch((cause: NodeJS.ErrnoException) => {
    throw listenError(options.port, cause);
  });

  return {
    endpoint: `https://${LOOPBACK}:${port}`,
    certificate,
    datacenter,
    resume: () => power.resume(),
    close: async () => {
      statistics.close();
      const closed = new Promise<void>((resolve) => server.close(() => resolve()));
      server.closeIdleConnections();
      const work = tasks.drain().then(() => power.queue.drain());
      await Promise.race([work, delay(CLOSE_TIMEOUT_MS, undefined, { ref: false })]);
      server.closeAllConnections();
      await closed;
      await file.save();
    },
  };
}

function listenError(port: number, cause: NodeJS.ErrnoException): Error {
  if (cause.code !== "EADDRINUSE") return cause;
  return new CastleError("hypervisor/port-taken", {
    message: `port ${port} on ${LOOPBACK} is in use by another program`,
    hint: `ss -ltnp 'sport = :${port}' shows the program; stop it and run the same command again`,
    cause,
  });
}
