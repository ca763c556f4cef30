import { setTimeout as delay } from "node:timers/promises";
import type { ChangeRun } from "../../cluster/change/change.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { AssessedGhost } from "./classify/ghost.ts";
import { findUnreachableNodes, findNonVoters } from "./classify/non-voters.ts";
import { formatQuorum } from "../../cluster/infrastructure/quorum/quorum-status.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { affectNodes, listWipes, type Effect } from "../../cluster/infrastructure/effects.ts";
import { withClusterAccess } from "../../cluster/infrastructure/cluster-access.ts";
import { assertNoExtraDisks } from "../../cluster/infrastructure/data-disks.ts";
import { readLedger, findInterrupted } from "../../cluster/infrastructure/ledger/ledger.ts";
import { listRemovals } from "../nodes/change-plan.ts";
import { getNode } from "../nodes/replace.ts";
import type { ChangePlan } from "../../cluster/plan/change-plan.ts";
import { listCreations } from "../../cluster/up/effects.ts";
import { up } from "../../cluster/up/up.ts";
import { resumeInterrupted, isCurable, applyCure } from "./apply-cure.ts";
import type { ReportSources } from "./membership-report.ts";
import { type CureStep, nextCureStep } from "./next-cure-step.ts";
import { type GhostScan, scanForGhosts } from "./scan.ts";

export interface CuredGhost {
  readonly ghost: AssessedGhost;
  /** Time until the ghost was removed. Machines are recreated later, all together. */
  readonly milliseconds: number;
}

export interface GhostCure {
  readonly cured: readonly CuredGhost[];
  /** The ghosts of the last scan, which castle cannot cure. */
  readonly left: readonly AssessedGhost[];
  /** Descriptions of the control planes that respond but are not voters. */
  readonly waiting: readonly string[];
}

/** Milliseconds between scans while a node joins. */
const POLL_INTERVAL_MS = 500;
/** Milliseconds for a running node to respond: one that hangs must not delay the cure of the others. */
const RESPONSE_TIMEOUT_MS = 15_000;
/** Milliseconds for etcd to elect a leader, without which nothing can be cured. */
const ELECTION_TIMEOUT_MS = 10_000;
/** How many times the same ghost is cured. If it returns a second time, the cause is unknown to castle. */
const ATTEMPTS = 2;

/** A repair may uncover further ghosts; `cureGhosts` adds their effects to the plan before it acts on them. */
export async function planCure(run: ChangeRun, { ghosts }: GhostScan): Promise<ChangePlan> {
  const ledger = await readLedger(run.home);
  const unfinished = findInterrupted(ledger, run.castle);
  const resumed =
    unfinished === undefined || unfinished.verb === "scale"
      ? []
      : listRenewal(getNode(run, unfinished.node), unfinished.verb === "replace");
  return {
    effects: [
      ...resumed,
      ...ghosts.flatMap((ghost) => (ghost.curable ? listCureEffects(run, ghost) : [])),
      ...listCreations(run.castle.nodes.filter(({ name }) => ledger.missing.includes(name))),
    ],
    finishes: ({ verb }) => verb !== "restore",
  };
}

function listCureEffects(run: ChangeRun, { cures }: AssessedGhost): readonly Effect[] {
  return cures.flatMap((cure) =>
    cure.kind === "wipe-etcd" || cure.kind === "reprovision"
      ? listRenewal(getNode(run, cure.node), cure.kind === "reprovision")
      : [],
  );
}

function listRenewal(node: CastleNode, isRecreated: boolean): readonly Effect[] {
  return isRecreated
    ? [...listRemovals([node]), ...listCreations([node])]
    : [...listWipes([node]), ...affectNodes("join", [node])];
}

/** @throws CastleError lifecycle/quorum, infra/extra-disks */
export async function assertCurePossible(run: ChangeRun, scan: GhostScan): Promise<void> {
  if (scan.quorum.state === "lost") assertLeader(scan);
  for (const cure of scan.ghosts.flatMap(({ curable, cures }) => (curable ? cures : [])))
    if (cure.kind === "reprovision") await assertNoExtraDisks(run, getNode(run, cure.node));
}

/**
 * Cures one ghost at a time and scans again after each, then waits until every control plane that responds is a voter.
 * An interrupted cure needs no record of its own: the next run finds what is left by scanning.
 * @throws CastleError lifecycle/quorum with the quorum counts if only refused cures are left; lifecycle/unfinished
 */
export async function cureGhosts(run: ChangeRun, sources: ReportSources): Promise<GhostCure> {
  return withClusterAccess(run, async (access) => {
    const attempts = new Map<string, number>();
    const cured = new Map<string, CuredGhost>();
    const deadline = performance.now() + run.timeout;
    let lastResponse = performance.now();
    let steps = 0;
    for (;;) {
      const scan = await scanForGhosts(sources, ELECTION_TIMEOUT_MS);
      assertLeader(scan);
      const ghosts = scan.ghosts.filter(({ state }) => state.kind === "ghost");
      let unreachable = findUnreachableNodes(scan.report);
      if (unreachable.length === 0) lastResponse = performance.now();
      if (performance.now() - lastResponse > Math.min(RESPONSE_TIMEOUT_MS, run.timeout)) unreachable = [];
      const step = nextCureStep(
        scan.ghosts,
        { ledger: await readLedger(run.home), castle: run.castle, allResponded: unreachable.length === 0 },
        (ghost) => isCurable(ghost) && (attempts.get(ghostKey(ghost)) ?? 0) < ATTEMPTS,
      );
      // The loop ends once each ghost had its attempts, unless an earlier run's operation never finishes.
      if (step.kind === "go-on" || step.kind === "create") {
        steps += 1;
        if (steps > ATTEMPTS * run.castle.nodes.length) throw notFinishedError(step);
      }
      if (step.kind === "go-on") await resumeInterrupted(run, access, step.unfinished);
      if (step.kind === "create") await up(run);
      if (step.kind === "treat") {
        const { ghost } = step;
        const key = ghostKey(ghost);
        attempts.set(key, (attempts.get(key) ?? 0) + 1);
        const start = performance.now();
        await run.extendPlan?.(listCureEffects(run, ghost));
        await applyCure(run, access, ghost, scan.report);
        cured.set(key, { ghost, milliseconds: Math.round(performance.now() - start) });
      }
      if (step.kind !== "look") {
        lastResponse = performance.now();
        continue;
      }
      const waiting = [...describeWaiting(scan), ...unreachable];
      if (waiting.length === 0 || performance.now() > deadline) {
        assertCurable(ghosts, cured.size);
        for (const ghost of ghosts) cured.delete(ghostKey(ghost));
        return { cured: [...cured.values()], left: ghosts, waiting };
      }
      run.report({ type: "progress", id: "voters", message: waiting.join("; ") });
      await delay(POLL_INTERVAL_MS, undefined, { signal: run.signal }).catch(() => undefined);
    }
  });
}

function notFinishedError(step: Extract<CureStep, { readonly kind: "go-on" | "create" }>): CastleError {
  const what =
    step.kind === "create" ? "Creating the missing nodes" : `The interrupted castle ${step.unfinished.verb}`;
  return new CastleError("lifecycle/unfinished", {
    message: `${what} was resumed several times and is still not finished`,
    hint: "castle events shows what each run did; run castle doctor to find the cause",
  });
}

function ghostKey({ class: name, subject }: AssessedGhost): string {
  return `${name} ${subject}`;
}

/** What resolves itself with time: joining nodes, and control planes that do not vote yet. */
function describeWaiting({ ghosts, report, quorum }: GhostScan): readonly string[] {
  const joining = ghosts.flatMap(({ subject, state }) =>
    state.kind === "joining" ? [`${subject} is joining, ${Math.round(state.seconds)} s`] : [],
  );
  const stuck = new Set(ghosts.map(({ subject }) => subject));
  // Without a response from etcd nothing is known about its members.
  const noResponse = quorum.state === "unknown" ? ["no control plane reports the etcd members"] : [];
  return [...noResponse, ...joining, ...findNonVoters(report, stuck)];
}

function assertLeader({ quorum: { state, status }, waysOut }: GhostScan): void {
  if (status === undefined || state === "holds") return;
  const lost = state === "lost";
  const reason = lost ? "has lost quorum" : `did not elect a leader within ${ELECTION_TIMEOUT_MS / 1000} s`;
  throw new CastleError("lifecycle/quorum", {
    message: `etcd ${reason}, so no member can be removed or added: ${formatQuorum(status)}`,
    hint: lost
      ? waysOut.map(({ command, loses }) => `${command} (loses ${loses})`).join("; or ")
      : "enough members are running, so try the same command again later; if the problem persists, run castle doctor",
    details: { standing: status, waysOut },
  });
}

function assertCurable(ghosts: readonly AssessedGhost[], cured: number): void {
  const refused = ghosts.filter(({ curable }) => !curable);
  if (refused.length === 0) return;
  const reasons = refused.flatMap(({ class: name, subject, quorum }) =>
    quorum.flatMap(({ verdict, reason, before }) =>
      verdict === "safe" ? [] : [`${name} ${subject}: ${reason} (currently ${formatQuorum(before)})`],
    ),
  );
  throw new CastleError("lifecycle/quorum", {
    message: `${cured === 0 ? "No ghosts were repaired" : `${cured} repaired, but others remain`}: ${reasons.join("; ")}`,
    hint: "first recover the control planes that do not respond: castle status",
    details: { refused: refused.map(({ class: name, subject }) => ({ class: name, subject })) },
  });
}
