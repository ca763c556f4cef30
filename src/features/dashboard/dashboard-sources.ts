import { isDeepStrictEqual } from "node:util";
import type { DashboardSources } from "./watcher.ts";
import { backupAge, findOldVerification } from "../../cluster/examination/checks/backup-age.ts";
import { backupSchedule } from "../../cluster/examination/checks/backup-schedule.ts";
import { type Examination, reachableNodes } from "../../cluster/examination/examination.ts";
import { createDoctorInput } from "../../cluster/examination/doctor-input.ts";
import { judgeHealth } from "../../cluster/examination/health.ts";
import type { Infrastructure } from "../../cluster/infrastructure/infrastructure.ts";
import { NodeClients } from "../../cluster/infrastructure/node-clients.ts";
import { nodeEvents } from "../status/events.ts";
import { readCastleStatus } from "../../cluster/examination/status/status.ts";
import { readLinkedApps } from "../apps/apps.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { createMetricsReader } from "./dashboard-metrics.ts";
import { createRunReader } from "./dashboard-runs.ts";
import { createVisitor } from "./dashboard-visit.ts";
import { examineCastle, openStatusSources } from "../../cluster/examination/status/examine.ts";
import { requireInfrastructure } from "../../cluster/hypervisor/infrastructure.ts";
import { loadCastle } from "../../cluster/config/spec-file.ts";
import { DAY_MS } from "../../support/units.ts";
import type { DashboardBackups } from "./documents.ts";

/** Opens the data sources of a cluster. Its spec may be edited while they are in use. */
export function openDashboardSources(first: CastleContext): DashboardSources {
  let context = first;
  let infrastructure: Promise<Infrastructure> | undefined;
  const readMachines = async (signal: AbortSignal) => {
    const { provider } = await (infrastructure ??= requireInfrastructure(context));
    const readings = context.castle.nodes.map(async (node) => {
      const own = await provider(node);
      return [
        node.name,
        (await own.readUsage?.(node, signal)) ?? { power: await own.readPower(node, signal) },
      ] as const;
    });
    return new Map(await Promise.all(readings));
  };
  const readRuns = createRunReader();
  const visitSites = createVisitor();
  const readMetrics = createMetricsReader();
  return {
    spec: async () => {
      const edited = await loadCastle(context, first.path);
      const isElsewhere = !isDeepStrictEqual(edited.castle.hypervisor, context.castle.hypervisor);
      context = edited;
      if (isElsewhere) infrastructure = undefined;
      return context.castle;
    },
    machines: async (signal) => {
      const isKnown = infrastructure !== undefined;
      try {
        return await readMachines(signal);
      } catch (error) {
        infrastructure = undefined;
        if (!isKnown || signal.aborted) throw error;
        // Reconnect: a restarted lab has a new address, and a stopped lab produces a clearer error.
        return readMachines(signal);
      }
    },
    status: async (signal) => readCastleStatus(await openStatusSources({ ...context, signal })),
    health: async (signal) => {
      const examination = await examineCastle({ ...context, signal }, { thorough: false });
      const { volumes } = examination;
      return {
        checks: judgeHealth(examination).checks,
        backups: { ...describeBackups(examination), ...describeSchedule(examination) },
        claims: volumes && ("claims" in volumes ? volumes.claims : { silent: volumes.unreachable }),
        dataDisks: new Map(
          reachableNodes(examination).map(({ node, dataDisk }) => [
            node.name,
            dataDisk === "not mounted" ? undefined : dataDisk,
          ]),
        ),
        certificates: certificateDays(examination),
        releases: releasesOf(examination),
      };
    },
    pages: (signal) => visitSites(context, signal),
    apps: (signal) => readLinkedApps({ ...context, signal }),
    metrics: (signal) => readMetrics(context, signal),
    boots: (signal) => readBoots(context, signal),
    runs: () => readRuns(context),
  };
}

/** Reads each node's boot time from its events. Unreachable nodes are omitted. */
async function readBoots(context: CastleContext, signal: AbortSignal): Promise<ReadonlyMap<string, Date>> {
  const { infrastructure, credentials } = await openStatusSources({ ...context, signal });
  if (credentials === undefined) return new Map();
  const clients = new NodeClients({ infrastructure }, credentials);
  try {
    const pasts = await Promise.all(
      context.castle.nodes.map(async (node) => {
        const past = await nodeEvents(clients, node, { tail: -1, signal });
        const boot = past?.events.find(({ type, text }) => type === "sequence" && BOOT.test(text));
        return boot === undefined ? [] : [[node.name, new Date(boot.at)] as const];
      }),
    );
    return new Map(pasts.flat());
  } finally {
    clients.close();
  }
}

const BOOT = /^sequence (initialize|boot) start/;

function describeBackups(examination: Examination): DashboardBackups {
  const { castle, at, backups = { unreachable: "not checked" } } = examination;
  if ("unreachable" in backups) return { silent: backups.unreachable };
  const { place, newest, proved } = backups;
  const skipped = backupAge.explainSkip?.(examination);
  if (newest === undefined) return skipped ? { silent: "there are none yet" } : { place, proved };
  const hours = (24 * (at.getTime() - newest.getTime())) / DAY_MS;
  return {
    place,
    proved,
    newest: newest.toISOString(),
    late: castle.backup.isSelectionOnly !== true && hours >= castle.backup.maxAgeHours,
    drill: backups.drill && {
      passed: backups.drill.passed,
      summary: backupAge.describe?.(examination) ?? "",
    },
    limits: [
      backupAge.explainLimit?.(examination) ?? [],
      findOldVerification(examination).map(({ message }) => message),
    ].flat(),
  };
}

function describeSchedule(examination: Examination): Pick<DashboardBackups, "schedule"> {
  const cron = examination.castle.backup.schedule;
  if (cron === undefined) return {};
  const verdict = backupSchedule.diagnose(createDoctorInput(examination.objects, examination));
  const problem = "unknown" in verdict ? verdict.unknown : verdict[0]?.message;
  return { schedule: problem === undefined ? { cron } : { cron, problem } };
}

function certificateDays({ at, certificates }: Examination): ReadonlyMap<string, number> {
  return new Map(
    certificates.flatMap(({ object, until }) => {
      const [, host] = /^TLS of (.*)$/.exec(object) ?? [];
      return host === undefined ? [] : [[host, Math.floor((until.getTime() - at.getTime()) / DAY_MS)]];
    }),
  );
}

/** The tag or the digest of each site's image in Git. */
function releasesOf({ git }: Examination): ReadonlyMap<string, string> {
  if (git === undefined || git.unreachable !== undefined) return new Map();
  return new Map(
    [...git.images].flatMap(([site, image]) => {
      const [, tag] = /:([^/@:]+)(?:@.*)?$/.exec(image) ?? [];
      return tag === undefined ? [] : [[site, tag] as const];
    }),
  );
}
