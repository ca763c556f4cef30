import { findNewestBackup } from "../../cluster/backup/find-backups.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { openStatusSources } from "../../cluster/examination/status/examine.ts";
import { collectProblems } from "../../cluster/hypervisor/preflight.ts";
import { assertConfigsValid } from "../../cluster/config/validate-configs.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { formatCure } from "./classify/cure-text.ts";
import { assertCurePossible, cureGhosts, type GhostCure, planCure } from "./cure.ts";
import type { ReportSources } from "./membership-report.ts";
import { type GhostScan, scanForGhosts } from "./scan.ts";
import { castleHome } from "../../cluster/infrastructure/home.ts";
import { readLedger } from "../../cluster/infrastructure/ledger/ledger.ts";
import { assertNoMaintenance } from "../../cluster/infrastructure/maintenance.ts";
import { readSourcesMaintenance } from "../../cluster/examination/status/status.ts";
import { runChange } from "../../cluster/change/run-change.ts";
import { MISSING_SECRETS_HINT } from "../../clients/secrets/require-secret.ts";
import type { ChangeFlags } from "../../cluster/change/change.ts";
import type { Maintenance } from "../../spec/maintenance.ts";

export interface GhostsRequest extends ChangeFlags {
  readonly cure: boolean;
}

export interface GhostsOutcome {
  readonly scan: GhostScan;
  readonly maintenance: Maintenance;
  /** Only with `cure`, and not after a dry run. */
  readonly cure?: GhostCure & { readonly milliseconds: number };
}

/** `castle ghosts`. */
export async function runGhosts(context: CastleContext, request: GhostsRequest): Promise<GhostsOutcome> {
  const sources = await openReportSources(context);
  const [scan, maintenance] = await Promise.all([scanForGhosts(sources), readSourcesMaintenance(sources)]);
  if (!request.cure) return { scan, maintenance };
  assertNoMaintenance(maintenance, "ghosts --cure");
  const cure = await runCure(context, request, sources, scan);
  return { scan, maintenance, ...(!request.dryRun && { cure }) };
}

const NOTHING_CURED = { cured: [], left: [], waiting: [] } as const;

/** Only the repair takes the lock; the scan and the prompt do not need it. */
async function runCure(context: CastleContext, flags: ChangeFlags, sources: ReportSources, scan: GhostScan) {
  const { castle, folder } = context;
  const start = performance.now();
  const home = await castleHome(folder, castle.name);
  const { unfinished, missing } = await readLedger(home);
  const isInterrupted = unfinished !== undefined || missing.length > 0;
  if (!isInterrupted && scan.ghosts.length === 0 && scan.quorum.state === "holds") {
    context.showPlan?.({ effects: [], refusals: [], notes: [] });
    return { ...NOTHING_CURED, milliseconds: 0 };
  }
  // A repair may wipe a node and configure it again.
  await assertConfigsValid(context);
  const { result = NOTHING_CURED } = await runChange(context, flags, {
    verb: "ghosts",
    effects: [{ kind: "repair-members" }],
    reports: ({ code }) => code === "lifecycle/quorum",
    plan: async (run) => ({
      ...(await planCure(run, scan)),
      question: describeCures(scan),
      refusals: await collectProblems(() => assertCurePossible(run, scan)),
    }),
    apply: (run) => cureGhosts(run, sources),
  });
  return { ...result, milliseconds: Math.round(performance.now() - start) };
}

async function openReportSources(context: CastleContext): Promise<ReportSources> {
  const sources = await openStatusSources(context);
  if (sources.credentials !== undefined) {
    return { ...sources, newestBackup: () => findNewestBackup(context) };
  }
  throw new CastleError("lifecycle/not-raised", {
    message: `Cluster ${sources.castle.name} has no credentials in its secret store, so its nodes cannot be queried`,
    hint: MISSING_SECRETS_HINT,
  });
}

/** Completes the question "This will …. Continue?" */
function describeCures({ ghosts }: GhostScan): string {
  const cures = ghosts
    .filter(({ curable }) => curable)
    .flatMap(({ class: name, subject, cures: all }) =>
      all.map((cure) => `${formatCure(cure)} (${name} ${subject})`),
    );
  return cures.length === 0 ? "resume an interrupted repair" : cures.join("; ");
}
